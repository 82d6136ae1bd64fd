// The API words its refusals for programs. These rules take out what means nothing to the user of a form.

/** The place is in the JSON that the page has made, which its user has never seen. */
const UNDECODED = /^line 1, column \d+: ([A-Z][^\s:]*): (.*)$/s;
const LIST_OF_ERRORS = /^(?:[a-z ]+ 0 invalid: )?\d+ errors? occurred:\s*\* (.*)$/s;

/** "Job.TaskGroups[0].Count" becomes "task groups 1, count". The first part names the request. */
function fieldName(path: string): string {
  return path
    .replace(/^\w+\./, "")
    .replace(/\[(\d+)\]/g, (_, index: string) => ` ${Number(index) + 1}`)
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .replaceAll(".", ", ")
    .toLowerCase();
}

export function plainRefusal(text: string): string {
  const [, path, fault] = UNDECODED.exec(text) ?? [];
  if (path) return `The value of “${fieldName(path)}” is not valid: ${fault}`;

  const [, list] = LIST_OF_ERRORS.exec(text) ?? [];
  return list?.trim().replace(/\n\t\* /g, "\n") ?? text;
}
