# Reads tar and zip archives and compressed streams, by libarchive (decision 0501). PID 1 does not link it.
# Only what is called is linked from the static library. Its zip reader needs nettle.
steppe_room(init/archive ROOMS init/base SYSTEM archive bz2 lzma nettle z zstd)
# See the end of library_reader.cc.
foreach(call archive_mstring_copy_mbs_len_l _archive_entry_copy_symlink_l _archive_entry_copy_hardlink_l lzma_stream_decoder)
  target_link_options(init_archive INTERFACE -Wl,--wrap=${call})
endforeach()
