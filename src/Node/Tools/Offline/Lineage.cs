using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The incarnations from which restored rows descend. A restore or a recovery records in <see cref="Notes"/> where the
/// new incarnation forks from its parent, and which tokens, roles and issuers it inherits.
/// </summary>
/// <remarks>
/// Without that record, a later restore can't tell what an incarnation has revoked from what it never had. For example,
/// a test copy is restored from Monday's backup, and the original creates a token on Tuesday. The copy's backups lack
/// that token, just as if it had been deleted there. For rows without that record,
/// <see cref="SharedRevisions"/> looks for the fork.
/// </remarks>
internal sealed class Lineage
{
    private const int BytesPerEntry = 1 << 20;

    private readonly List<string> _ancestors;

    private readonly Dictionary<string, string?> _historyIds = [];

    private readonly long _time;

    private readonly Branch _branch;

    // For each incarnation, the revision up to which the rows already reflect its revocations.
    private readonly Dictionary<string, long> _known = [];

    /// <param name="rows">Restored rows.</param>
    /// <param name="restored">The files that they come from.</param>
    public Lineage(IRowReader rows, BackupChain restored)
    {
        // The rows are certain to list all timelines only up to their full backup.
        var listedUpTo = restored.Backups is [{ Header: { IsIncrement: false } full }, ..] ? full.Revision : 0;
        _branch = Branch.Of([
            rows.Timelines with
            {
                Revision = listedUpTo,
            },
            .. restored.Timelines.Values,
            restored.Last.Timelines,
        ]);

        var incarnation = LaterFile.IncarnationOf(restored.Last);
        _known[incarnation] = rows.Position.Revision;
        (_ancestors, _time) = ([incarnation], rows.Position.Time);
        foreach (var (_, fork) in ForksOf(rows, incarnation))
        {
            _ancestors.Add(fork.Parent);
            _historyIds[LaterFile.HistoryOf(fork.Parent)] = fork.HistoryId;
            foreach (var (other, revision) in fork.Known.Append(new(fork.Parent, fork.Revision)))
            {
                _known[other] = Math.Max(revision, _known.GetValueOrDefault(other));
            }
        }
    }

    /// <summary>The transactions that record the start of an incarnation, grouped into entries.</summary>
    public static IEnumerable<byte[][]> Record(string incarnation, Fork fork, IEnumerable<InheritedAccess> inherited)
    {
        List<byte[]> entry = [];
        var bytes = 0;
        foreach (var one in inherited)
        {
            var json = JsonSerializer.SerializeToUtf8Bytes(one, OfflineJson.Default.InheritedAccess);
            entry.Add(Notes.EncodeFork(NoteOf(incarnation, one.Table, one.Name), json));
            bytes += json.Length;
            if (bytes >= BytesPerEntry)
            {
                yield return [.. entry];
                (entry, bytes) = ([], 0);
            }
        }

        // The fork comes last, because it says that the list before it is complete.
        var last = JsonSerializer.SerializeToUtf8Bytes(fork, OfflineJson.Default.Fork);
        yield return [.. entry, Notes.EncodeFork(incarnation, last)];
    }

    /// <summary>
    /// The revision up to which the rows already reflect an incarnation's revocations; null for none.
    /// </summary>
    public long? KnownOf(string incarnation) => _known.TryGetValue(incarnation, out var known) ? known : null;

    /// <summary>
    /// Whether an incarnation is an ancestor, or may be one: it is another branch of one, or the records end before its
    /// epoch.
    /// </summary>
    public bool MayDescendFrom(string incarnation) =>
        HasHistoryOf(incarnation) || LaterFile.EpochOf(incarnation) < LaterFile.EpochOf(_ancestors[^1]);

    /// <summary>Whether an incarnation is the restored one, an ancestor, or another branch of either.</summary>
    public bool HasHistoryOf(string incarnation) =>
        _ancestors.Select(LaterFile.HistoryOf).Contains(LaterFile.HistoryOf(incarnation));

    /// <summary>Whether another cluster has used an ancestor's name, as its history id shows.</summary>
    public bool IsNamesakeOfAncestor(string incarnation, string? historyId) =>
        historyId is not null
        && (_historyIds.GetValueOrDefault(LaterFile.HistoryOf(incarnation)) ?? historyId) != historyId;

    /// <summary>Finds where the restored rows have left an ancestor; null if it is not recorded as one.</summary>
    public RecordedStart? FindForkFrom(IRowReader own, string ancestor) =>
        ForksOf(own, _ancestors[0])
            .Where(one => one.Fork.Parent == ancestor)
            .Select(one => new RecordedStart(own, one.Incarnation, one.Fork.Revision))
            .FirstOrDefault();

    /// <summary>What the restored rows show of the branch that an incarnation's name stands for.</summary>
    public Branch BranchOf(IRowReader own, string incarnation)
    {
        var fork = ForksOf(own, _ancestors[0]).FirstOrDefault(one => one.Fork.Parent == incarnation).Fork;
        return incarnation == _ancestors[0] ? _branch
            : fork is null ? new Branch([])
            : Branch.Before(fork, own);
    }

    /// <summary>
    /// Finds the newest recorded start that another incarnation descends from, and whose revocations the restored rows
    /// reflect. All that it has changed since is news.
    /// </summary>
    /// <returns>Null if the records don't connect the two.</returns>
    public RecordedStart? FindKnownStart(IRowReader own, IRowReader other, string incarnation)
    {
        // Two branches have the same record, and part after it.
        foreach (var (child, fork) in ForksOf(other, incarnation).TakeWhile(one => !HasHistoryOf(one.Incarnation)))
        {
            // A record names its parent, but not the branch that a rollback has left it in.
            if (BranchOf(own, fork.Parent).Contradicts(Branch.Before(fork, other)))
            {
                return null;
            }

            if (Knows(fork.Parent, fork.Revision))
            {
                return new RecordedStart(other, child, fork.Revision);
            }

            // The restored rows have left this parent first, or end before that fork.
            if (_ancestors.Contains(fork.Parent))
            {
                return FindForkFrom(own, fork.Parent) ?? RecordedStart.AtTarget(own);
            }
        }

        return null;
    }

    /// <summary>Whether a later incarnation is proven to descend from another cluster of the same name.</summary>
    public bool IsUnrelatedTo(IRowReader later, string incarnation)
    {
        var (own, other) = (_ancestors[^1], ForksOf(later, incarnation).LastOrDefault().Fork?.Parent ?? incarnation);
        return !HasHistoryOf(other) && LaterFile.EpochOf(own) == 1 && LaterFile.EpochOf(other) == 1;
    }

    /// <summary>The version of a token, role or issuer against which another incarnation's versions are news.</summary>
    /// <returns>Null if it began without one.</returns>
    public AccessVersion? VersionAtStart(RecordedStart start, RestoredCredential own)
    {
        if (start.Incarnation is null)
        {
            return own.Restored;
        }

        if (RecordOf(start.Rows, start.Incarnation, own) is not { } one)
        {
            return null;
        }

        // The restore that began it has repeated some reductions. If the restored rows reflect those already, they may
        // have been made up for since, as when a token got a new secret.
        var isRepetitionKnown =
            one.Repeated is { } repeated && repeated.All(from => Knows(from.Key, from.Value)) && one.ChangedAt <= _time;
        return isRepetitionKnown ? one.VersionOf(one.Left) : one.VersionOf(one.Value) ?? own.Restored;
    }

    /// <summary>
    /// The record of an earlier restore that has repeated an incarnation's reductions; null for none.
    /// </summary>
    public InheritedAccess? FindRepetition(IRowReader rows, string incarnation, RestoredCredential own) =>
        _ancestors
            .Select(ancestor => RecordOf(rows, ancestor, own))
            .FirstOrDefault(one => one?.Repeated?.ContainsKey(incarnation) == true);

    private static InheritedAccess? RecordOf(IRowReader rows, string incarnation, RestoredCredential of) =>
        Notes.ForkOf(rows, NoteOf(LaterFile.HistoryOf(incarnation), of.Table, of.Name)) is [_, ..] note
            ? JsonSerializer.Deserialize(note, OfflineJson.Default.InheritedAccess)
            : null;

    private bool Knows(string incarnation, long revision) => revision <= KnownOf(incarnation);

    /// <summary>The recorded starts of an incarnation and of its ancestors, the newest first.</summary>
    private static IEnumerable<(string Incarnation, Fork Fork)> ForksOf(IRowReader rows, string incarnation)
    {
        // A parent has a lower epoch, so this ends.
        while (Notes.ForkOf(rows, LaterFile.HistoryOf(incarnation)) is [_, ..] note)
        {
            var fork = JsonSerializer.Deserialize(note, OfflineJson.Default.Fork)!;
            yield return (incarnation, fork);
            incarnation = fork.Parent;
        }
    }

    // A name may be as long as a whole key.
    private static string NoteOf(string incarnation, string table, string name) =>
        $"{incarnation}/{table}/{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))}";
}

/// <summary>Where an incarnation began.</summary>
/// <param name="Parent">The incarnation that was restored or recovered.</param>
/// <param name="Revision">The last revision that it has from its parent.</param>
/// <param name="Known">For each incarnation, the revision up to which the restore has repeated its revocations.</param>
/// <param name="HistoryId">The parent's <c>BackupHeader.HistoryId</c>; null if it had drawn none.</param>
internal sealed record Fork(string Parent, long Revision, Dictionary<string, long> Known, string? HistoryId = null)
{
    /// <summary>The parent's last timelines, which show the branch that it was on; null if they are not known.</summary>
    public TimelineSpan[]? Timelines { get; init; }
}

/// <summary>A fork from which on another incarnation's changes are news.</summary>
/// <param name="Rows">The rows that have its record.</param>
/// <param name="Incarnation">The one that began there; null if that is the restore's target itself.</param>
internal sealed record RecordedStart(IRowReader Rows, string? Incarnation, long Revision)
{
    public static RecordedStart AtTarget(IRowReader own) => new(own, Incarnation: null, own.Position.Revision);
}

/// <summary>A token, a role or an issuer that an incarnation has from its parent.</summary>
/// <param name="Created">The revision that created its row.</param>
/// <param name="Value">Its row at the fork; null if it changed after an entry that a recovery skipped.</param>
internal sealed record InheritedAccess(string Table, string Name, long Created, byte[]? Value)
{
    private static readonly string[] _tables = [SystemTables.Tokens, SystemTables.Roles, SystemTables.Issuers];

    /// <summary>
    /// For each incarnation, the last revision whose reduction the restore has repeated; null for none.
    /// </summary>
    public Dictionary<string, long>? Repeated { get; init; }

    /// <summary>When it changed after a skipped entry, which may have shifted the revisions; otherwise 0.</summary>
    public long ChangedAt { get; init; }

    /// <summary>Its row after those reductions; null if there were none, or if they have revoked it.</summary>
    public byte[]? Left { get; init; }

    /// <summary>Reads all tokens, roles and issuers.</summary>
    public static List<InheritedAccess> Of(IRowReader rows) =>
        [
            .. from table in _tables
            from row in rows.Range(table, KeyRange.All, rows.Position.Revision)
            select new InheritedAccess(table, Encoding.UTF8.GetString(row.Key.Span), row.Created, row.Value.ToArray()),
        ];

    /// <summary>
    /// Reads those of recovered rows. After a skipped entry, the rows are not those of any revision of their parent. So
    /// the fork lies before that entry, and the later changes count as repeated ones.
    /// </summary>
    public static IEnumerable<InheritedAccess> Of(IRowReader rows, Fork fork)
    {
        var all = Of(rows).ToDictionary(one => (one.Table, one.Name));
        using var log = rows.Changes(new ChangePosition(Math.Max(fork.Revision + 1, rows.OldestRevision)));
        log.ShowsRanges = true;
        while (log.NextTransaction())
        {
            while (log.NextChange())
            {
                var (table, name) = (Encoding.UTF8.GetString(log.Table), Encoding.UTF8.GetString(log.Key));
                if (_tables.Contains(table) && log.Kind != ChangeOperation.Clear)
                {
                    var row = rows.Get(table, log.Key, rows.Position.Revision);
                    all[(table, name)] = new InheritedAccess(table, name, row?.Created ?? 0, Value: null)
                    {
                        Repeated = new() { [fork.Parent] = log.Revision },
                        ChangedAt = log.Time,
                        Left = row?.Value.ToArray(),
                    };
                }
            }
        }

        return all.Values;
    }

    public AccessVersion? VersionOf(byte[]? value) => value is null ? null : new AccessVersion(Created, value);
}
