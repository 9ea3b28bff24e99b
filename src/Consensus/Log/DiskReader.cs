namespace RaftCluster.Node.Consensus.Log;

/// <summary>Reads consecutive entries of one segment from the disk, and verifies their checksums.</summary>
internal static class DiskReader
{
    // Small enough to stay out of the large object heap; a longer record gets a buffer of its own.
    private const int ChunkBytes = 64 << 10;

    /// <summary>Reads entries until the payloads would exceed the budget.</summary>
    /// <param name="segment">The segment, kept open by the caller.</param>
    /// <param name="offsets">Where the records are, of consecutive indexes.</param>
    /// <param name="end">Where the last one ends at the latest.</param>
    /// <param name="budget">The payload bytes that may still be read. It is reduced by what was read.</param>
    /// <param name="into">Receives the entries; when it is empty, the first one is read whatever its size.</param>
    /// <returns>Whether all of them were read.</returns>
    /// <exception cref="LogDamageException">A record is not what was written.</exception>
    public static bool Read(
        Segment segment,
        long first,
        ReadOnlySpan<uint> offsets,
        long end,
        ref long budget,
        List<LogEntry> into
    )
    {
        // The bytes that were last read from the file, and their offset in it.
        var window = Memory<byte>.Empty;
        var start = 0L;
        for (var i = 0; i < offsets.Length; i++)
        {
            var at = (long)offsets[i];
            var index = first + i;

            // Read the header first, because it has the record's length. The checksums are seeded with the segment's
            // salt and the record's offset.
            Load(segment, at, LogRecord.HeaderBytes, end, ref window, ref start);
            var bytes = window.Span[(int)(at - start)..];
            if (!LogRecord.TryReadHeader(bytes, segment.Salt, at, out var record))
            {
                throw new LogDamageException(
                    segment.File.Path,
                    at,
                    index,
                    "the header of a record that was intact before can't be read"
                );
            }

            if (record.Length > budget && into.Count > 0)
            {
                return false;
            }

            // Size is that of the whole record, with header and padding. Length is only the payload's.
            Load(segment, at, record.Size, end, ref window, ref start);
            var position = (int)(at - start);
            if (
                window.Length - position < record.Size
                || !LogRecord.IsIntact(window.Span.Slice(position, record.Size), segment.Salt, at)
                || record.Index != index
            )
            {
                throw new LogDamageException(
                    segment.File.Path,
                    at,
                    index,
                    "a record that was intact before can't be read"
                );
            }

            budget -= record.Length;
            into.Add(
                new LogEntry(
                    index,
                    record.Term,
                    (LogEntryKind)record.Kind,
                    window.Slice(position + LogRecord.HeaderBytes, record.Length)
                )
            );
        }

        return true;
    }

    // Reads the bytes at the offset into the window, unless it has them already. Each read gets a new array, because
    // the payloads that callers keep are slices of it.
    private static void Load(Segment segment, long at, int count, long end, ref Memory<byte> window, ref long start)
    {
        if (at < start || at + count > start + window.Length)
        {
            // Read ahead by up to a chunk, so that the next records need no read of their own.
            var size = Math.Max(count, (int)Math.Min(ChunkBytes, end - at));
            var bytes = GC.AllocateUninitializedArray<byte>(size);
            window = bytes.AsMemory(0, segment.File.Read(at, bytes));
            start = at;
        }
    }
}
