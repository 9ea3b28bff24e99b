using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>Prepares a log for writing, after <see cref="LogRecovery"/> has read it at startup.</summary>
internal static class LogOpening
{
    private const int CopyBytes = 1 << 20;

    /// <summary>Makes sure that what was read is on the disk, and finds the segment in which to continue.</summary>
    /// <param name="disk">The disk.</param>
    /// <param name="folder">The log's folder.</param>
    /// <param name="recovered">What was read.</param>
    /// <param name="factory">Makes segments.</param>
    /// <param name="options">How the log is used.</param>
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
        foreach (var segment in recovered.Void)
        {
            factory.Remove(segment);
        }

        if (index.Segments.Count == 0)
        {
            if (!mayBeGone)
            {
                VoteFile.RequireUnused(disk, folder);
            }

            var first = factory.Create(null, 0, 0, 0, 0);
            index.Add(first);
            return new SegmentWriter(factory, first, first.End, 0, 0, options);
        }

        var last = index.Segments[^1];
        WriteAgain(last.File, recovered.SyncedEnd, recovered.End);
        if (!recovered.IsTailTorn)
        {
            return new SegmentWriter(factory, last, recovered.End, terms.Last, terms.LastTerm, options);
        }

        // Bytes that a crash left after the end could be mistaken for records once new ones precede them, so continue
        // in a new segment.
        var next = factory.Create(last, terms.Last, terms.LastTerm, recovered.End, 0);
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
