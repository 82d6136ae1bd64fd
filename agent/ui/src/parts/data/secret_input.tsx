import type { Field } from "../action";

/** A field of a dialog that does not show what is typed. */
export const SecretInput = ({ name, label, required, hint }: Field) => (
  <label class="field">
    <span>{label}</span>
    <input type="password" name={name} required={required} autocomplete="new-password" />
    {hint && <small>{hint}</small>}
  </label>
);
