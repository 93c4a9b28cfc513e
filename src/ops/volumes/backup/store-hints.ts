const hints: readonly (readonly [said: RegExp, hint: string])[] = [
  [/the dump command/, ""],
  [
    /sftp: no space left/,
    "The SFTP server of backup.volumes.to is full. Make room there, then run the same command again.",
  ],
  [/subsystem request failed/, "The server takes the login, but offers no SFTP. Turn that on there."],
  [
    /Host key verification failed/,
    "The server's key is not backup.volumes.hostKey of the cluster file. Compare that with the server's own.",
  ],
  [
    /Permission denied \(\w+/,
    "The server does not take BELT_SFTP_KEY for that user. Add its public key there; the key must have no passphrase.",
  ],
  [
    /x509:/,
    "The machine does not trust the server's certificate. Use a name that it has, and add a private CA to the machines' /etc/ssl/certs with host.files.",
  ],
  [/signature we calculated|access key id/i, "Check BELT_S3_ACCESS_KEY_ID and BELT_S3_SECRET_ACCESS_KEY."],
  [
    /not found in (?:repository|index)|unknown blob|<data\/.*(?:not exist|not found)/i,
    "The store has lost a part of this backup. To make whole ones, and list all that are damaged: belt volume backup",
  ],
];

/** What to do about a failure of restic's, if its words tell. Pure. */
export function storeHint(message: string): string | undefined {
  return hints.find(([said]) => said.test(message))?.[1] || undefined;
}
