using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The entries that lead up to one last entry, gathered from logs that may each be damaged. In Raft, an index and a
/// term identify an entry, and each record names its predecessor's term. So the chain is followed backwards, through
/// whichever log has the next record.
/// </summary>
internal sealed class SurvivingLog
{
    // Oldest first. The record of a skipped entry is null if no log has it.
    private readonly List<(LogPosition Position, FoundRecord? Record)> _chain = [];

    /// <param name="skipped">The entries that may be missing.</param>
    public SurvivingLog(IEnumerable<string> folders, LogPosition last, IReadOnlySet<long> skipped)
    {
        var records = new Dictionary<LogPosition, FoundRecord>();
        foreach (var folder in folders)
        {
            LogRemains.Read(
                LocalDisk.Instance,
                folder,
                one => records.TryAdd(new(one.Header.Index, one.Header.Term), one)
            );
        }

        var at = last;
        while (at.Index > 0)
        {
            if (records.TryGetValue(at, out var record))
            {
                _chain.Add((at, record));
                at = new LogPosition(at.Index - 1, record.Header.PreviousTerm);
            }
            else if (skipped.Contains(at.Index))
            {
                // The predecessor's term is lost with the record. A later leader's entry has replaced an earlier one's.
                _chain.Add((at, null));
                var before = records.Keys.Where(one => one.Index == at.Index - 1 && one.Term <= at.Term);
                at = new LogPosition(at.Index - 1, before.Max(one => (long?)one.Term) ?? at.Term);
            }
            else
            {
                break;
            }
        }

        _chain.Reverse();
        Base = at.Index == 0 ? default : at;
        IsBaseInGap = at.Index == 1 || records.Keys.Any(one => one.Index < at.Index);
    }

    /// <summary>The newest entry that no log has; 0 if the chain begins with the first entry.</summary>
    public LogPosition Base { get; }

    /// <summary>Whether that entry is lost from the middle of a log, and not compacted with all before it.</summary>
    public bool IsBaseInGap { get; }

    /// <summary>Whether the chain leads on from rows at this position.</summary>
    public bool Continues(AppliedPosition rows)
    {
        var position = new LogPosition(rows.Index, rows.Term);
        return position == Base || _chain.Exists(link => link.Position == position);
    }

    /// <summary>Reads the entries after one index, up to another. A missing one is an empty command.</summary>
    public IEnumerable<LogEntry> Read(long after, long last)
    {
        IDiskFile? file = null;
        try
        {
            foreach (var (position, found) in _chain[(int)(after - Base.Index)..(int)(last - Base.Index)])
            {
                if (found is not { Header: var header } record)
                {
                    yield return new LogEntry(position.Index, position.Term, LogEntryKind.Command, Payload: default);
                    continue;
                }

                if (file is null || file.Path != record.File)
                {
                    file?.Dispose();
                    file = LocalDisk.Instance.Open(record.File, DiskOpen.Read);
                }

                var bytes = new byte[header.Size];
                if (
                    file.Read(record.Offset, bytes) < bytes.Length
                    || !LogRecord.IsIntact(bytes, record.Salt, record.Offset)
                )
                {
                    throw new LogDamageException(
                        file.Path,
                        record.Offset,
                        header.Index,
                        "a record changed while it was being read"
                    );
                }

                var payload = bytes.AsMemory(LogRecord.HeaderBytes, header.Length);
                yield return new LogEntry(header.Index, header.Term, (LogEntryKind)header.Kind, payload);
            }
        }
        finally
        {
            file?.Dispose();
        }
    }
}
