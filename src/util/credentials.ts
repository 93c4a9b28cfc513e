/** Named values, as in an environment. */
type Values = Readonly<Record<string, string | undefined>>;

/**
 * Whether a name marks its value as a credential: `GITHUB_TOKEN`, `DB_PASS`, `engine.daemon.log-opts.splunk-token`. Names for the
 * location or kind of a credential (`TOKEN_FILE`, `AUTH_URL`, `AUTH_TYPE`) or for something public do not count. `PWD` is a folder.
 */
export function saysCredential(name: string): boolean {
  if (/^(?:OLD)?PWD$/.test(name) || /public|authorized/i.test(name)) return false;
  const words = name
    .replace(/([a-z0-9])([A-Z])/g, "$1_$2")
    .toLowerCase()
    .split(/[^a-z0-9]+/);
  if (about.has(words.at(-1) ?? "")) return false;
  return /token|secret|passw|passphrase|credential|apikey/i.test(name) || words.some((word) => secretWords.has(word));
}

const about = new Set([
  "file",
  "path",
  "dir",
  "folder",
  "name",
  "url",
  "host",
  "endpoint",
  "sock",
  "fingerprint",
  "type",
]);
const secretWords = new Set(
  [
    "key",
    "keys",
    "pass",
    "sshpass",
    "pwd",
    "auth",
    "oauth",
    "authorization",
    "creds",
    "pat",
    "jwt",
    "cookie",
    "webhook",
  ].concat(["accesskey", "secretkey", "privatekey"]),
);

/** Whether a value looks like a credential, whatever its name: it has a known token format, or looks random. */
export function looksLikeCredential(value: string): boolean {
  return forms.some((form) => form.test(value)) || (!isPublicKey(value) && hasRandomWord(value));
}

/** Token formats that their issuers mark for scanners; private keys; a URL with a user in it. */
const forms: readonly RegExp[] = [
  /-----BEGIN [A-Z0-9 ]*PRIVATE KEY/,
  /AGE-SECRET-KEY-(?:PQ-)?1/,
  /:\/\/[^/\s]*@/,
  /\bdo[opr]_v1_/,
  /\b(?:AKIA|ASIA)[A-Z0-9]{16}\b/,
  /\b(?:gh[oprsu]_|github_pat_|glpat-|xox[a-z]-|[rs]k_(?:live|test)_|npm_|pypi-|hf_|hvs\.|dckr_pat_)\w{12}/,
  /\b(?:AIza|ya29\.)[\w-]{16}/,
  /\bsk-(?!ecdsa-|ssh-)[\w-]{16}/,
  /\bSWM(?:TKN|KEY)-1-/,
  /\beyJ[\w-]{8,}\.[\w-]{8,}/,
  /(?<![0-9a-f]|sha256:)[0-9a-f]{64}(?![0-9a-f])/i,
];

/** A line of an SSH public key, the name of a public key file, or a fingerprint. */
function isPublicKey(value: string): boolean {
  return /^(?:ssh-|ecdsa-|sk-)\S+ AAAA|^AAAA[BCE]3NzaC|^SHA256:/.test(value) || /^[\w~./-]+\.pub$/.test(value);
}

/** Whether a long run of upper- and lowercase letters and digits looks random: they alternate after fewer than 3.5 characters. */
function hasRandomWord(value: string): boolean {
  return (value.match(/[A-Za-z0-9]{16,}/g) ?? []).some((run) => {
    const isMixed = /[a-z]/.test(run) && /[A-Z]/.test(run) && /\d/.test(run);
    const parts = run.match(/[A-Z]?[a-z]+|[A-Z]+|\d+/g) ?? [];
    return isMixed && run.length / parts.length < 3.5;
  });
}

/** Shorter values such as `1`, `true` or `production` occur in many texts. */
const leastLength = 16;

/** Whether a variable holds a credential: by its name, its value's look, or because the value contains one of `others`. */
export function isCredential(name: string, value: string, others: Values = {}): boolean {
  if (value === "") return false;
  if (looksLikeCredential(value)) return true;
  if (saysCredential(name)) return !isPublicKey(value);
  return Object.entries(others).some(
    ([other, secret = ""]) => secret.length >= leastLength && saysCredential(other) && value.includes(secret),
  );
}

/** All forms have a long word, or are part of a URL. Most texts have neither, and this is a tenth of the work. */
const mayHold = /[\w-]{16}|:\/\/|-----BEGIN/;

/** Shorter values of variables are not searched for in texts: they may be ordinary words. */
const leastHidden = 8;

/** The values of those variables that hold a credential. */
export function credentialsIn(env: Values): readonly string[] {
  return Object.entries(env).flatMap(([name, value = ""]) =>
    value.length >= leastHidden && isCredential(name, value) ? [value] : [],
  );
}

/**
 * Hides credentials in texts by others, such as what a host printed: private keys, words that look like a credential, and those that
 * are `known`, however short.
 */
export function hidingCredentials(known: readonly string[]): (text: string) => string {
  // The longest first: one may be a part of another.
  const values = known.filter((value) => value !== "").toSorted((a, b) => b.length - a.length);
  return (text) => {
    const rest = values.reduce((left, value) => left.replaceAll(value, "[secret]"), text);
    if (!mayHold.test(rest) || !looksLikeCredential(rest)) return rest;
    return rest
      .replace(/-----BEGIN [A-Z0-9 ]*PRIVATE KEY[\s\S]*?(?:-----END [A-Z0-9 ]*-----|$)/g, "[secret]")
      .replace(/\S+/g, (word) => (looksLikeCredential(word) ? "[secret]" : word));
  };
}
