/** A command of a script that prints an image for `docker import`: programs of the host with their libraries, so no registry is needed. */
export function imageOfPrograms(programs: string): string {
  return `tar -chf - ${programs} $(ldd ${programs} | grep -v ':$' | grep -o '/[^ ]*' | sort -u) 2>/dev/null`;
}
