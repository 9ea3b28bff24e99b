using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// Reads a segment's records in order, and classifies the bytes after the last good one. Every record states the offset
/// up to which its segment was synced when it was written. If unreadable bytes are followed by a record whose sync
/// covered them, they were once on disk and are damaged. Otherwise they are what a crash left of the last, unfinished
/// batch, of which the disk may have kept any part.
/// </summary>
/// <param name="salt">
/// The segment's random number, which is part of all its checksums, so that old data in a reused file never matches.
/// </param>
internal sealed class SegmentScan(IDiskFile file, ulong salt)
{
    private readonly FileWindow _window = new(file);

    /// <summary>Reads the record at <paramref name="offset"/>.</summary>
    /// <returns>Whether a whole and intact record is there.</returns>
    public bool TryRead(long offset, out LogRecord record)
    {
        if (!LogRecord.TryReadHeader(_window.Peek(offset, LogRecord.HeaderBytes), salt, offset, out record))
        {
            return false;
        }

        var bytes = _window.Peek(offset, record.Size);
        return bytes.Length == record.Size && LogRecord.IsIntact(bytes, salt, offset);
    }

    /// <summary>
    /// The payload of the record at <paramref name="offset"/>, which was read just now. Valid until the next call.
    /// </summary>
    public ReadOnlySpan<byte> Payload(long offset, in LogRecord record) =>
        _window.Peek(offset, record.Size).Slice(LogRecord.HeaderBytes, record.Length);

    /// <summary>Classifies the bytes from <paramref name="offset"/> on, where no record can be read.</summary>
    /// <param name="offset">The first unreadable byte: a multiple of 8.</param>
    public TailKind ClassifyTail(long offset)
    {
        var kind = TailKind.Empty;

        // Records start at multiples of 8. Skip the zeros, and try each remaining offset for an intact header.
        for (var at = offset; _window.FirstNonZero(at) is { } found; at += 8)
        {
            kind = TailKind.Torn;
            at = found & ~7L;
            if (
                at > offset
                && LogRecord.TryReadHeader(_window.Peek(at, LogRecord.HeaderBytes), salt, at, out var later)
                && later.Synced > offset
            )
            {
                return TailKind.Damaged;
            }
        }

        return kind;
    }
}

internal enum TailKind
{
    /// <summary>Nothing but zeros up to the end of the file.</summary>
    Empty,

    /// <summary>Remains of a batch that was never reported as synced, or of the file's earlier use.</summary>
    Torn,

    /// <summary>Data that was synced once, and is now unreadable.</summary>
    Damaged,
}
