#include "init/std_instances/std_instances.h"

#ifdef STEPPE_STD_INSTANCES
template class std::basic_string<char>;

template std::format_context::iterator std::__format::__do_vformat_to(std::format_context::iterator, std::string_view,
                                                                      const std::format_args&, const std::locale*);
#endif
