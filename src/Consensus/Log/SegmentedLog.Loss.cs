using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log;

// This part compares the log's files with the segments that it has open. A clean-up of "*.log" deletes them, and writes
// and syncs go on succeeding. The owner then continues in a new segment, flushes its rows, and drops the lost segments.
public sealed partial class SegmentedLog
{
    private readonly PinnedDirectory? _directory;
    private volatile bool _isRollRequested;

    /// <summary>The directory of a log on a real disk.</summary>
    internal PinnedDirectory Location => _directory!;

    /// <summary>The name of the newest segment, and where its synced records end; null during a reset.</summary>
    internal (string File, long End)? SyncedEnd
    {
        get
        {
            lock (_gate)
            {
                return _index.Segments is [.., var last]
                    ? (LogFolder.SegmentName(last.Header.Sequence), last.End)
                    : null;
            }
        }
    }

    /// <summary>Finds the newest segment that was deleted, replaced, truncated or abandoned; null for none.</summary>
    internal LostSegment? FindLostSegment()
    {
        List<Segment> segments;
        lock (_gate)
        {
            ThrowIfUnusable();
            segments = [.. _index.Segments];
            segments.ForEach(segment => segment.Retain());
        }

        try
        {
            var lost = segments.FindLast(segment => segment.IsLost);
            lock (_gate)
            {
                // The log itself may have dropped the segment meanwhile.
                if (lost is null || !_index.Segments.Contains(lost))
                {
                    return null;
                }

                var last = _index.Segments.LastOrDefault(one =>
                    one.Count > 0 && one.Header.Sequence <= lost.Header.Sequence
                );
                return new LostSegment(
                    PinnedDirectory.Describe(lost.File.Path),
                    last?.Last ?? _terms.Floor,
                    IsActive: lost == _index.Segments[^1]
                );
            }
        }
        finally
        {
            segments.ForEach(segment => segment.Release());
        }
    }

    /// <summary>Has all segments count as lost, because one is corrupt.</summary>
    /// <returns>False if those of an earlier call are not replaced yet.</returns>
    internal bool Abandon()
    {
        lock (_gate)
        {
            var isFirst = !_index.Segments.Any(segment => segment.IsAbandoned);
            foreach (var segment in _index.Segments)
            {
                segment.IsAbandoned = true;
            }

            return isFirst;
        }
    }

    /// <summary>Continues in a new segment.</summary>
    internal Task RollAsync()
    {
        _isRollRequested = true;
        return ProbeAsync();
    }

    private void RollIfRequested()
    {
        if (!_isRollRequested)
        {
            return;
        }

        _isRollRequested = false;
        var segment = _writer.Roll(size: 0);
        lock (_gate)
        {
            if (_pendingReset is null)
            {
                _index.Add(segment);
            }
            else
            {
                _voidSegments.Add(segment);
            }
        }
    }
}

/// <summary>A segment that the next start would not find.</summary>
/// <param name="LastIndex">The last entry in it, or before it.</param>
/// <param name="IsActive">Whether new entries still go there.</param>
internal sealed record LostSegment(string Path, long LastIndex, bool IsActive);
