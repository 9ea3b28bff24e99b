using System.Text;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Going back in time never gives access back. This class starts with the tokens, roles and issuers of restored rows,
/// and keeps of each only what all its later versions allow too. So it repeats revocations, but never a grant, which
/// may be an attacker's. The order of those versions does not matter.
/// </summary>
internal sealed class RestoredAccess
{
    private const string Deleted = "it was deleted";

    private static readonly string[] _tables = [SystemTables.Tokens, SystemTables.Roles, SystemTables.Issuers];

    private readonly Dictionary<(string Table, string Name), Credential> _credentials = [];

    // The later rows of $revoked. Without them, 'site check' would copy a revoked token back from another site.
    private readonly Dictionary<string, byte[]> _revokedAtSite = [];
    private readonly List<KnownAccess> _known = [];
    private bool _hasAddedRevision;

    private RestoredAccess(IRowReader rows) => Position = rows.Position;

    /// <summary>The position to which the rows were restored.</summary>
    public AppliedPosition Position { get; }

    /// <summary>Reads restored rows. Returns null if they give nobody access.</summary>
    public static RestoredAccess? Of(string folder)
    {
        using var store = RowStore.Open(folder);
        using var rows = store.Read();
        var access = new RestoredAccess(rows);
        foreach (var table in _tables)
        {
            foreach (var row in rows.Range(table, KeyRange.All, rows.Position.Revision))
            {
                var name = Encoding.UTF8.GetString(row.Key.Span);
                access._credentials[(table, name)] = new Credential(row.Created, row.Value.ToArray());
            }
        }

        return access._credentials.Count > 0 ? access : null;
    }

    /// <summary>Takes away what a later change has taken away.</summary>
    public void Observe(SystemChange later)
    {
        var name = Encoding.UTF8.GetString(later.Key);
        if (later.Table == SystemTables.Revoked)
        {
            _revokedAtSite.Remove(name);
            if (later.Value is not null)
            {
                _revokedAtSite[name] = later.Value;
            }
        }
        else if (_credentials.GetValueOrDefault((later.Table, name)) is { Value: { } value } own)
        {
            own.Lose(
                later switch
                {
                    _ when later.Value is null || later.Created != own.Created => Reduction.Removal(Deleted),
                    { Table: SystemTables.Tokens } => ReducedRights.OfToken(value, later.Value),
                    { Table: SystemTables.Roles } => ReducedRights.OfRole(value, later.Value),
                    _ => ReducedIssuer.Of(value, later.Value),
                }
            );
        }
    }

    /// <summary>Takes away what later rows lack.</summary>
    /// <param name="shared">The last revision that their history can have in common with the restored one.</param>
    /// <param name="incarnation">The name of their incarnation; null for the restored one.</param>
    public void Observe(IRowReader later, long shared, string? incarnation)
    {
        var revision = later.Position.Revision;
        foreach (var ((table, name), own) in _credentials)
        {
            var key = Encoding.UTF8.GetBytes(name);
            if (later.Get(table, key, revision) is { } row)
            {
                Observe(new SystemChange(revision, table, key, row.Created, row.Value.ToArray()));
            }
            else if (own.Value is not null && own.Created <= shared && MayHaveHad(later, table, key, own.Created))
            {
                own.Lose(Reduction.Removal(incarnation is null ? Deleted : $"the later {incarnation} lacks it"));
            }
        }

        foreach (var row in later.Range(SystemTables.Revoked, KeyRange.All, revision))
        {
            if (row.Revision > shared)
            {
                _revokedAtSite[Encoding.UTF8.GetString(row.Key.Span)] = row.Value.ToArray();
            }
        }
    }

    /// <summary>Records the last revision and time of an incarnation up to which no change was missed.</summary>
    public void KnowUpTo(string? incarnation, long revision, DateTimeOffset time) =>
        _known.Add(new KnownAccess(incarnation, revision, RestorableRange.Format(time)));

    /// <summary>Applies the reductions to the restored rows, as one more entry.</summary>
    /// <returns>The position of the rows, and the state version that they need now.</returns>
    public (AppliedPosition Position, int StateVersion) Store(string folder, int stateVersion)
    {
        // From this format on, the state machine itself records a revocation for the other sites.
        var recordsAtSite = stateVersion >= EntryFormats.OfHandovers;
        var format = Reduced
            .Select(one => one.Value.Format)
            .Append(recordsAtSite ? EntryFormats.OfHandovers : EntryFormats.OfTransactions)
            .Max();
        var changes = Reduced
            .Select(one => ChangeOf(one.Key.Table, one.Key.Name, one.Value.Value))
            .Concat(
                recordsAtSite ? _revokedAtSite.Select(one => ChangeOf(SystemTables.Revoked, one.Key, one.Value)) : []
            );
        byte[][] transactions =
        [
            .. from ofTable in changes.GroupBy(change => change.Table)
            from some in ofTable.Chunk(Transaction.MaximumOperations)
            select EntryCodec.EncodeTransactionWithFormat(format, Transaction.Of(some)),
        ];
        if (transactions is [])
        {
            return (Position, stateVersion);
        }

        using var rows = RowStore.Open(folder);
        RevisionRaise.Apply(rows, transactions);
        _hasAddedRevision = true;
        var isRecorded = format >= BackupHeader.FirstRecordedStateVersion;
        return (rows.Applied, isRecorded ? Math.Max(stateVersion, format) : stateVersion);
    }

    public void Print(TextWriter output)
    {
        if (_hasAddedRevision)
        {
            output.WriteLine($"repeated   the revocations and reductions of rights after revision {Position.Revision}");
        }

        foreach (var (kind, name, revoked, reasons) in Describe().Changes)
        {
            output.WriteLine(
                $"{(revoked ? "revoked" : "reduced")}    {kind} {OneLine.Of(name)}: {string.Join("; ", reasons)}"
            );
        }

        foreach (var (incarnation, revision, time) in _known)
        {
            output.WriteLine(
                $"access     revocations{(incarnation is null ? "" : $" in {incarnation}")} are known up to revision "
                    + $"{revision}, {time}: repeat any later one before clients connect"
            );
        }

        if (Reduced.Any())
        {
            output.WriteLine(
                "Later tokens, secrets and grants are not restored. The tokens of --admin-token-file always work: use "
                    + "one to give access again, for example with 'raftctl token create'."
            );
        }
    }

    // The table $tokens has tokens.
    public AccessOutput Describe() =>
        new(
            _hasAddedRevision,
            [
                .. Reduced.Select(one => new LostAccess(
                    one.Key.Table[1..^1],
                    one.Key.Name,
                    one.Value.Value is null,
                    one.Value.Reasons
                )),
            ],
            _known
        );

    private IEnumerable<KeyValuePair<(string Table, string Name), Credential>> Reduced =>
        _credentials.Where(one => one.Value.Reasons.Length > 0);

    /// <summary>A test copy of an older backup has used the row's revision for something else.</summary>
    private static bool MayHaveHad(IRowReader later, string table, byte[] key, long created) =>
        created < later.OldestRevision || later.Get(table, key, created) is not null;

    private static Operation ChangeOf(string table, string name, byte[]? value) =>
        value is null
            ? new Operation.Delete(table, Encoding.UTF8.GetBytes(name))
            : new Operation.Put(table, Encoding.UTF8.GetBytes(name), value, SystemTables.ContentType);

    /// <summary>A token, a role or an issuer.</summary>
    private sealed class Credential(long created, byte[] restored)
    {
        /// <summary>The revision that created its row. A row with another one has only the same name.</summary>
        public long Created => created;

        /// <summary>What is left of its row; null if it is revoked.</summary>
        public byte[]? Value { get; private set; } = restored;

        public byte Format { get; private set; }

        public string[] Reasons { get; private set; } = [];

        public void Lose(Reduction reduction)
        {
            if (reduction.Reasons.Count > 0)
            {
                (Value, Format) = (reduction.Value, reduction.Format);
                Reasons = [.. Value is null ? reduction.Reasons : Reasons.Union(reduction.Reasons)];
            }
        }
    }
}

/// <summary>The field <c>access</c> of <c>backup restore --json</c>.</summary>
/// <param name="Repeated">Whether the restore has added revisions after its target.</param>
internal sealed record AccessOutput(bool Repeated, List<LostAccess> Changes, List<KnownAccess> KnownUpTo);

internal sealed record LostAccess(string Kind, string Name, bool Revoked, string[] Reasons);

/// <param name="History">A later incarnation; null for the one that was restored.</param>
internal sealed record KnownAccess(string? History, long Revision, string Time);

/// <summary>What is left of a token, a role or an issuer after a later version of it.</summary>
/// <param name="Value">Its row; null if nothing is left.</param>
/// <param name="Reasons">What it has lost, for the operator; empty if nothing.</param>
/// <param name="Format">The oldest entry format whose readers understand the row.</param>
internal sealed record Reduction(byte[]? Value, IReadOnlyList<string> Reasons, byte Format = 0)
{
    public static Reduction Removal(string reason) => new(Value: null, [reason]);

    /// <summary>The reasons that apply.</summary>
    public static string[] Where(params (bool Applies, string Reason)[] losses) =>
        [.. losses.Where(loss => loss.Applies).Select(loss => loss.Reason)];

    /// <summary>The parts of some scopes that later ones cover too. No scopes at all stand for every row.</summary>
    /// <returns>Null if they have no row in common.</returns>
    public static T[]? CommonScopes<T>(T[] own, T[] later, Func<T, T, bool> covers)
    {
        if (own is [] || later is [])
        {
            return [.. own, .. later];
        }

        T[] common =
        [
            .. own.SelectMany(scope =>
                later.Any(wide => covers(wide, scope)) ? [scope] : later.Where(narrow => covers(scope, narrow))
            ),
        ];
        return common is [] ? null : common;
    }
}
