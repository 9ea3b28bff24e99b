using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// When concurrent writes of a shared row conflict, the losing version is kept in <c>$conflicts</c>. That table would
/// grow forever, so this job on the leader removes such versions after 30 days, and the oldest when a table has more
/// than 100,000. It does so through the log, and measures their age by the log's time. The versions of an unresolved
/// conflict have not lost, and are never removed. While the disks stay low, it also removes the lost versions that are
/// older than the retained history, because nothing else could free their space.
/// </summary>
internal sealed class LostVersionRetention(IProposer consensus, IStateMachine store, TimeProvider time)
{
    private const int VersionsPerBatch = 1000;
    private const int BytesPerBatch = 1 << 20;

    /// <summary>
    /// The disk must be low for this many checks in a row, one a second, before versions are removed early. RocksDB's
    /// rewriting of files can make it low for a moment, which is no reason to remove any.
    /// </summary>
    internal const int ChecksWhileLow = 10;

    private static readonly TimeSpan _period = TimeSpan.FromHours(1);
    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(10);

    // When the hourly check last ran, as a monotonic timestamp; null before the first.
    private long? _checkedAt;
    private long _lowDiskChecks;

    // The revision up to which a low disk has had the lost versions removed; 0 for none. So the tables are not scanned
    // every second, but only after more history is compacted.
    private long _removedUpToRevision;

    /// <summary>Whether the cluster rejects writes for lack of disk space.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>The maximum number of lost versions for each table.</summary>
    public long MaxVersions { get; init; } = 100_000;

    public TimeSpan MaxAge { get; init; } = TimeSpan.FromDays(30);

    /// <summary>
    /// Runs one check. The leader calls it every second, but a table is scanned only once an hour, when it has too many
    /// lost versions, or when the disk stays low and more history has been compacted.
    /// </summary>
    public async ValueTask RunAsync(CancellationToken stop)
    {
        var isPeriodOver = _checkedAt is not { } last || time.GetElapsedTime(last) >= _period;
        _lowDiskChecks = IsDiskLow() ? _lowDiskChecks + 1 : 0;
        // While the disk stays low, the history is compacted to free space, and the lost versions follow it: those that
        // lost up to the oldest retained revision are removed, whatever their age. With 0, none is removed early.
        var removeUpToRevision = _lowDiskChecks >= ChecksWhileLow ? OldestRevision() : 0;
        var hasCompactedMore = removeUpToRevision > _removedUpToRevision;
        var isComplete = true;
        foreach (var (table, lostVersionCount) in store.Conflicts.Lost)
        {
            if (isPeriodOver || lostVersionCount > MaxVersions || hasCompactedMore)
            {
                isComplete &= await RemoveDueAsync(table, removeUpToRevision, stop);
            }
        }

        _checkedAt = isPeriodOver ? time.GetTimestamp() : _checkedAt;
        // After an incomplete removal, 0 makes the next check scan again while the disk is low.
        _removedUpToRevision = isComplete ? removeUpToRevision : 0;
    }

    private long OldestRevision()
    {
        using var rows = store.Read();
        return rows.OldestRevision;
    }

    /// <returns>Whether all due versions were removed.</returns>
    private async ValueTask<bool> RemoveDueAsync(string table, long removeUpToRevision, CancellationToken stop)
    {
        foreach (var keys in InBatches(FindDue(table, removeUpToRevision)))
        {
            using var limit = new TimeLimit(_proposalTimeout, time, stop);
            var removal = Transaction.Of([
                .. keys.Select(static key => new Operation.Delete(SystemTables.Conflicts, key)),
            ]);
            if (
                await consensus.ProposeAsync(EntryCodec.EncodeTransaction(removal), Durability.Quorum, limit.Token)
                is not Proposal.Done
            )
            {
                // The removal may not have been committed, as when the leadership ends. A later scan finds the rest.
                return false;
            }
        }

        return true;
    }

    private static IEnumerable<List<byte[]>> InBatches(List<(byte[] Key, int Length)> versions)
    {
        var batch = new List<byte[]>();
        var bytes = 0L;
        foreach (var (key, length) in versions)
        {
            batch.Add(key);
            bytes += length;
            if (batch.Count == VersionsPerBatch || bytes >= BytesPerBatch)
            {
                yield return batch;
                batch = [];
                bytes = 0;
            }
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }

    // The keys and sizes of a table's lost versions that are too old, too many, or not newer than the given revision.
    private List<(byte[] Key, int Length)> FindDue(string table, long removeUpToRevision)
    {
        using var rows = store.Read();
        // Position.Time is the log's time, in microseconds since 1970.
        var oldestRetainedTime = rows.Position.Time - (MaxAge.Ticks / TimeSpan.TicksPerMicrosecond);
        var due = new List<(byte[], int)>();
        var retained = new List<(long LostAt, byte[] Key, int Length)>();
        foreach (var row in rows.Range(SystemTables.Conflicts, SharedRows.KeysOf(table), rows.Position.Revision))
        {
            if (LostAt(row.Value) is not { } lostAt)
            {
                continue;
            }

            if (lostAt < oldestRetainedTime || row.Revision <= removeUpToRevision)
            {
                due.Add((row.Key.ToArray(), row.Value.Length));
            }
            else
            {
                retained.Add((lostAt, row.Key.ToArray(), row.Value.Length));
            }
        }

        if (retained.Count > MaxVersions)
        {
            // Remove a tenth of the limit more than needed, or each new version would cause another full scan. So of
            // 100,001 versions, the oldest 10,001 are removed, and 90,000 stay.
            var excess = retained.Count - MaxVersions;
            var headroom = MaxVersions / 10;
            retained.Sort(static (one, other) => one.LostAt.CompareTo(other.LostAt));
            due.AddRange(retained.Take((int)(excess + headroom)).Select(static row => (row.Key, row.Length)));
        }

        return due;
    }

    /// <summary>
    /// When a version lost, in microseconds since 1970: the member <c>noted</c> of its JSON in <c>$conflicts</c>. Null
    /// for the record of an open conflict, whose versions have not lost yet.
    /// </summary>
    private static long? LostAt(ReadOnlyMemory<byte> record)
    {
        var reader = new Utf8JsonReader(record.Span);
        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.PropertyName && reader.ValueTextEquals("noted"))
            {
                reader.Read();
                return reader.GetInt64();
            }
        }

        return null;
    }
}
