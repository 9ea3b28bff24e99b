using System.Runtime.InteropServices;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

// SegmentedLog is the Raft log, in files called segments. This part reads entries: recent ones from memory (_recent),
// and older ones from the files, outside the lock. _index knows the segment and the offset of each entry on disk. The
// budget is the payload bytes that a read may still return.
public sealed partial class SegmentedLog
{
    /// <summary>
    /// Reads the entries from <paramref name="first"/> to <paramref name="last"/>, and stops before their payloads
    /// exceed <paramref name="maximumBytes"/>. The first entry is returned whatever its size.
    /// </summary>
    /// <returns>The entries; none if the first one was truncated or compacted meanwhile.</returns>
    public IReadOnlyList<LogEntry> Read(long first, long last, int maximumBytes)
    {
        // Most reads are of one entry, for which a list would allocate room for four.
        var entries = new List<LogEntry>(capacity: 1);
        long budget = maximumBytes;
        var next = first;
        while (next <= last && ReadRecentOrLocate(next, last, ref budget, entries) is { } run)
        {
            var isComplete = ReadRun(run, ref budget, entries);
            next += run.Offsets.Length;
            if (!isComplete || budget <= 0)
            {
                break;
            }
        }

        return entries;
    }

    /// <summary>
    /// Copies entries from memory. If the next entry is not in memory, locates it and its successors on disk instead.
    /// </summary>
    /// <returns>What to read from the disk; null when everything is in <paramref name="entries"/>.</returns>
    private DiskRun? ReadRecentOrLocate(long next, long last, ref long budget, List<LogEntry> entries)
    {
        lock (_gate)
        {
            ThrowIfUnusable();
            last = Math.Min(last, _lastIndex);
            // The entry has been compacted or truncated since the caller chose the range.
            if (next < _firstIndex || next > last)
            {
                return null;
            }

            if (next >= _recent.First)
            {
                ReadRecent(next, last, ref budget, entries);
                return null;
            }

            return LocateOnDisk(next, last, budget);
        }
    }

    /// <summary>Finds the records to read from the first entry's segment. Called under the lock.</summary>
    private DiskRun LocateOnDisk(long first, long last, long budget)
    {
        var segment = _index.Find(first);
        Invariant.Holds(segment is not null, "an entry that is not in memory must be in a log segment");

        // The run stays within this segment, and stops before the entries that are in memory.
        var lastWanted = Math.Min(Math.Min(last, segment.Last), _recent.First - 1);
        var start = segment.OffsetOf(first);
        var segmentEnd = segment.End;
        var offsets = new List<uint> { start };
        for (var index = first + 1; index <= lastWanted; index++)
        {
            var offset = segment.OffsetOf(index);
            offsets.Add(offset);

            // An underestimate, so the run may have an entry too many. ReadRun applies the budget exactly.
            var payloadBytesBefore = offset - start - (long)LogRecord.HeaderBytes * offsets.Count;
            if (payloadBytesBefore > budget)
            {
                break;
            }
        }

        // The run's bytes end where the record after it starts, or with the segment.
        var indexAfterRun = first + offsets.Count;
        var end = indexAfterRun <= segment.Last ? segment.OffsetOf(indexAfterRun) : segmentEnd;

        // The file is read outside the lock, so keep it open even if the segment is dropped meanwhile.
        segment.Retain();
        return new DiskRun(segment, first, offsets.ToArray(), end);
    }

    private void ReadRecent(long next, long last, ref long budget, List<LogEntry> entries)
    {
        // Count the entries that fit into the budget. The first entry of a read is returned whatever its size.
        var until = next;
        for (; until <= last; until++)
        {
            budget -= _recent[until].Payload.Length;
            var isFirstOfRead = entries.Count == 0 && until == next;
            if (budget < 0 && !isFirstOfRead)
            {
                break;
            }
        }

        var count = (int)(until - next);
        var taken = entries.Count;
        CollectionsMarshal.SetCount(entries, taken + count);
        var target = CollectionsMarshal.AsSpan(entries)[taken..];
        for (var i = 0; i < count; i++)
        {
            target[i] = _recent[next + i];
        }
    }

    /// <summary>Reads a run from disk, and releases its segment. A failure makes the log unusable.</summary>
    /// <returns>False if the byte budget ended the read before the end of the run.</returns>
    private bool ReadRun(in DiskRun run, ref long budget, List<LogEntry> entries)
    {
        try
        {
            return DiskReader.Read(run.Segment, run.First, run.Offsets, run.End, ref budget, entries);
        }
        catch (Exception thrown) when (thrown is Disk.DiskException or LogDamageException)
        {
            Fail(thrown);
            throw new LogFailedException(LogFaults.CodeOf(thrown), LogFaults.MessageOf(thrown));
        }
        finally
        {
            run.Segment.Release();
        }
    }

    /// <summary>Records of one segment with consecutive indexes.</summary>
    private readonly record struct DiskRun(Segment Segment, long First, uint[] Offsets, long End);
}
