/** Valid cluster ids; they are used in paths, tags and labels. Ours have 32 hexadecimal digits. */
export const clusterIdPattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,199}$/;

/** Valid names of clusters and machines; they are used as host names and in paths. */
export const namePattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;
