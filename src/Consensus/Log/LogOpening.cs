using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>Prepares a log for writing, after <see cref="LogRecovery"/> has read it at startup.</summary>
internal static class LogOpening
{
    private const int CopyBytes = 1 << 20;

    /// <summary>Makes sure that what was read is on the disk, and finds the segment in which to continue.</summary>
    /// <param name="mayBeGone">
    /// Whether a log without segments is expected although this node has voted: it was set aside.
    /// </param>
    public static SegmentWriter Prepare(
        IDisk disk,
        string folder,
        LogRecovery recovered,
        SegmentFactory factory,
        SegmentedLogOptions options,
        bool mayBeGone
    )
    {
        var index = recovered.Index;
        var terms = recovered.Terms;
        // The void segments are those from before the last reset of the log. Their entries no longer count.
        foreach (var segment in recovered.Void)
        {
            factory.Remove(segment);
        }

        if (index.Segments.Count == 0)
        {
            if (!mayBeGone)
            {
                // Throws if this node has ever voted: it had a log then, which must have been lost.
                VoteFile.RequireUnused(disk, folder);
            }

            var first = factory.Create(previous: null, baseIndex: 0, baseTerm: 0, previousEnd: 0, recordBytes: 0);
            index.Add(first);
            return new SegmentWriter(factory, first, first.End, lastIndex: 0, lastTerm: 0, options);
        }

        var last = index.Segments[^1];
        // The records up to SyncedEnd are known to be on the disk. Those from there to End may not be.
        WriteAgain(last.File, recovered.SyncedEnd, recovered.End);
        if (!recovered.IsTailTorn)
        {
            return new SegmentWriter(factory, last, recovered.End, terms.Last, terms.LastTerm, options);
        }

        // Bytes that a crash left after the end could be mistaken for records once new ones precede them, so continue
        // in a new segment. Its header says where the old one ends, so Trim can then cut those bytes off.
        var next = factory.Create(last, terms.Last, terms.LastTerm, recovered.End, recordBytes: 0);
        last.Trim();
        index.Add(next);
        return new SegmentWriter(factory, next, next.End, terms.Last, terms.LastTerm, options);
    }

    /// <summary>
    /// Rewrites the last batch unchanged, and syncs it. It may have been read from the page cache only. After a failed
    /// sync, those pages may be marked clean, so a sync alone would write nothing.
    /// </summary>
    private static void WriteAgain(IDiskFile file, long from, long to)
    {
        var buffer = new byte[Math.Min(CopyBytes, to - from)];
        for (var at = from; at < to; at += buffer.Length)
        {
            var part = buffer.AsSpan(0, (int)Math.Min(buffer.Length, to - at));
            file.Write(at, part[..file.Read(at, part)]);
        }

        file.Sync();
    }
}
