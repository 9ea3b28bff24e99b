using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Removes the versions that lost a conflict, on the leader: after 30 days, and the oldest when a table has more than
/// 100,000. It removes them through the log, and measures their age by the log's time. Open concurrent versions are
/// never removed. While the disks stay low, it also removes those that are older than the retained history, because
/// nothing else could free their space.
/// </summary>
/// <param name="consensus">Proposes the removals.</param>
/// <param name="store">The rows.</param>
/// <param name="time">Schedules the checks.</param>
internal sealed class LostVersions(IProposer consensus, IStateMachine store, TimeProvider time)
{
    private const int AtOnce = 1000;
    private const int BytesAtOnce = 1 << 20;

    /// <summary>
    /// The disk must be low for this many checks in a row. A rewrite of files makes it low for a moment, which must not
    /// cost any version.
    /// </summary>
    internal const int LooksWhileLow = 10;

    private static readonly TimeSpan _period = TimeSpan.FromHours(1);
    private static readonly TimeSpan _proposal = TimeSpan.FromSeconds(10);

    private long? _looked;
    private long _lowLooks;
    private long _forgottenUpTo;

    /// <summary>Whether the cluster rejects writes for lack of disk space.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>The maximum number of lost versions for each table.</summary>
    public long Most { get; init; } = 100_000;

    /// <summary>How long they are kept.</summary>
    public TimeSpan Longest { get; init; } = TimeSpan.FromDays(30);

    /// <summary>
    /// Removes what is due: once an hour, when a table has too many, and when a low disk has compacted more history.
    /// </summary>
    public async ValueTask KeepAsync(CancellationToken stop)
    {
        var isDue = _looked is not { } last || time.GetElapsedTime(last) >= _period;
        _lowLooks = IsDiskLow() ? _lowLooks + 1 : 0;
        var upTo = _lowLooks >= LooksWhileLow ? OldestRevision() : 0;
var isWhole = true;
        foreach (var (table, count) in store.Conflicts.Lost)
        {
            if (isDue || count > Most || upTo > _forgottenUpTo)
            {
                isWhole &= await ForgetAsync(table, upTo, stop);
            }
        }

        _looked = isDue ? time.GetTimestamp() : _looked;
        _forgottenUpTo = isWhole ? upTo : 0;
    }

    private long OldestRevision()
    {
        using var rows = store.Read();
        return rows.OldestRevision;
    }

    /// <returns>Whether all due versions were removed.</returns>
    private async ValueTask<bool> ForgetAsync(string table, long upTo, CancellationToken stop)
    {
        foreach (var keys in InParts(Find(table, upTo)))
        {
            using var limit = new TimeLimit(_proposal, time, stop);
            var removal = Transaction.Of([.. keys.Select(static key => new Operation.Delete(SystemTables.Conflicts, key))]);
            if (await consensus.ProposeAsync(EntryCodec.EncodeTransaction(removal), Durability.Quorum, limit.Token) is not Proposal.Done)
            {
                // The next leader continues.
                return false;
            }
        }

        return true;
    }

    private static IEnumerable<List<byte[]>> InParts(List<(byte[] Key, int Length)> versions)
    {
        var part = new List<byte[]>();
var bytes = 0L;
        foreach (var (key, length) in versions)
        {
            part.Add(key);
            bytes += length;
            if (part.Count == AtOnce || bytes >= BytesAtOnce)
            {
                yield return part;
                part = [];
bytes = 0;
            }
        }

        if (part.Count > 0)
        {
            yield return part;
        }
    }

    private List<(byte[] Key, int Length)> Find(string table, long upTo)
    {
        using var rows = store.Read();
        var oldest = rows.Position.Time - (Longest.Ticks / TimeSpan.TicksPerMicrosecond);
        var gone = new List<(byte[], int)>();
var kept = new List<(long Noted, byte[] Key, int Length)>();
        foreach (var row in rows.Range(SystemTables.Conflicts, SharedRows.KeysOf(table), rows.Position.Revision))
        {
            if (NotedIn(row.Value) is not { } noted)
            {
                continue;
            }

            if (noted < oldest || row.Revision <= upTo)
            {
                gone.Add((row.Key.ToArray(), row.Value.Length));
            }
            else
            {
                kept.Add((noted, row.Key.ToArray(), row.Value.Length));
            }
        }

        if (kept.Count > Most)
        {
            // Remove a tenth more than needed, or each new version would cause another full scan.
            kept.Sort(static (one, other) => one.Noted.CompareTo(other.Noted));
            gone.AddRange(
                kept.Take((int)(kept.Count - Most + (Most / 10))).Select(static row => (row.Key, row.Length)));
        }

        return gone;
    }

    /// <summary>When a version lost; null for the record of an open conflict.</summary>
    private static long? NotedIn(ReadOnlyMemory<byte> record)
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
