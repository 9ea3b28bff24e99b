// A ZIP archive, which is what a workbook is.

/** The format has four bytes for a size. */
export const LARGEST = 2 ** 32 - 1;

const [GZIP_HEADER, GZIP_TRAILER] = [10, 8];
const [VERSION, DEFLATED, JANUARY_1980] = [20, 8, 0x21];

const u16 = value => Uint8Array.of(value, value >>> 8);
const u32 = value => Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24);

/** @param files blobs of at most LARGEST bytes, by their ASCII names */
export async function zip(files, type) {
  const [entries, directory] = [[], []];
  let offset = 0;
  for (const [name, file] of Object.entries(files)) {
    // Gzip holds both things that an entry needs: the deflated bytes, and their CRC-32.
    const gzip = await new Response(file.stream().pipeThrough(new CompressionStream('gzip'))).blob();
    const [deflated, crc] = [gzip.slice(GZIP_HEADER, -GZIP_TRAILER), gzip.slice(-GZIP_TRAILER, -4)];
    const header = [
      ...[VERSION, 0, DEFLATED, 0, JANUARY_1980].map(u16),
      crc,
      ...[deflated.size, file.size].map(u32),
      ...[name.length, 0].map(u16),
    ];
    const entry = new Blob([u32(0x04034b50), ...header, name, deflated]);
    entries.push(entry);
    directory.push(u32(0x02014b50), u16(VERSION), ...header, new Uint8Array(10), u32(offset), name);
    offset += entry.size;
  }
  const listed = new Blob(directory);
  const count = u16(entries.length);
  const end = [u32(0x06054b50), u32(0), count, count, u32(listed.size), u32(offset), u16(0)];
  return new Blob([...entries, listed, ...end], { type });
}
