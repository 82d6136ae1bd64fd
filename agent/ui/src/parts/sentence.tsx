// A sentence of the servers, which have commands and keys in backticks.
export const Sentence = ({ text }: { text: string }) => (
  <>{text.split(/`([^`]*)`/).map((part, i) => (i % 2 ? <code>{part}</code> : part))}</>
);
