using System.Text;
using System.Text.Json;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Going back in time never gives access back. This class starts with the tokens, roles and issuers of restored rows,
/// and is shown their later versions, one incarnation at a time. It repeats revocations and reductions, but never a
/// grant, which may be an attacker's.
/// </summary>
internal sealed class RestoredAccess
{
    private readonly Dictionary<(string Table, string Name), RestoredCredential> _credentials;
    private readonly string _folder;
    private readonly string _incarnation;

    // The later rows of $revoked. Without them, 'site check' would copy a revoked token back from another site.
    private readonly Dictionary<string, byte[]> _revokedAtSite = [];
    private readonly List<SystemChange> _collected = [];
    private readonly List<KnownAccess> _known = [];
    private bool _hasAddedRevision;

    private RestoredAccess(IRowReader rows, string folder, BackupChain restored)
    {
        (_folder, _incarnation) = (folder, LaterFile.IncarnationOf(restored.Last));
        (Position, Lineage) = (rows.Position, new Lineage(rows, restored));
        _credentials = InheritedAccess
            .Of(rows)
            .ToDictionary(one => (one.Table, one.Name), one => new RestoredCredential(one, mayBeUser: true));
    }

    /// <summary>The position to which the rows were restored.</summary>
    public AppliedPosition Position { get; }

    public Lineage Lineage { get; }

    /// <summary>Whether some later backups could not be listed or read.</summary>
    public bool MayMissRevocations { get; set; }

    public int Epoch => LaterFile.EpochOf(_incarnation);

    /// <summary>What the new incarnation inherits.</summary>
    public IEnumerable<InheritedAccess> Inherited => _credentials.Values.Select(one => one.Inherited);

    /// <inheritdoc cref="Fork.Known"/>
    public Dictionary<string, long> Known =>
        _known
            .GroupBy(one => one.History ?? _incarnation)
            .ToDictionary(same => same.Key, same => same.Min(one => one.Revision));

    /// <summary>Reads the rows that were restored from some files. Returns null if they give nobody access.</summary>
    public static RestoredAccess? Of(string folder, BackupChain restored)
    {
        using var store = RowStore.Open(folder);
        using var rows = store.Read();
        var access = new RestoredAccess(rows, folder, restored);
        return access._credentials.Count > 0 ? access : null;
    }

    /// <summary>Opens the restored rows.</summary>
    public RowStore OpenRows() => RowStore.Open(_folder);

    /// <summary>Sets the versions against which those of the incarnation that is being read are news.</summary>
    /// <param name="fork">The last restored revision that it is known to have too.</param>
    public void BeginWith(long fork, Func<RestoredCredential, AccessVersion?> first)
    {
        foreach (var own in _credentials.Values)
        {
            (own.Fork, own.First) = (fork, first(own));
        }
    }

    /// <summary>Collects a later change.</summary>
    public void Observe(SystemChange later)
    {
        if (later.Table == SystemTables.Revoked || _credentials.ContainsKey((later.Table, NameOf(later))))
        {
            _collected.Add(later);
        }
    }

    /// <summary>Forgets what was collected of an incarnation.</summary>
    public void Discard() => _collected.Clear();

    /// <summary>Collects what later rows have and lack.</summary>
    /// <param name="shared">The last revision that their history can have in common with the restored one.</param>
    /// <param name="withHistory">Whether to collect the older versions that they still have, too.</param>
    public void Observe(IRowReader later, long shared, bool withHistory)
    {
        var (revision, time) = (later.Position.Revision, later.Position.Time);
        foreach (var (table, name) in _credentials.Keys)
        {
            var key = Encoding.UTF8.GetBytes(name);
            for (var at = revision; at >= (withHistory ? later.OldestRevision : revision); at--)
            {
                if (later.Get(table, key, at) is not { } row)
                {
                    _collected.Add(
                        new SystemChange(at, time, table, key, Created: 0, Value: null) { MayBeEarlier = true }
                    );
                    break;
                }

                at = row.Revision;
                var change = new SystemChange(
                    at,
                    SharedRevisions.TimeOf(later, at),
                    table,
                    key,
                    row.Created,
                    row.Value.ToArray()
                );
                _collected.Add(change.Time > 0 ? change : change with { Time = time, MayBeEarlier = true });
            }
        }

        if (withHistory)
        {
            ObserveFormerSecrets(later);
        }

        _collected.AddRange(
            from row in later.Range(SystemTables.Revoked, KeyRange.All, revision)
            where row.Revision > shared
            select new SystemChange(
                row.Revision,
                time,
                SystemTables.Revoked,
                row.Key.ToArray(),
                row.Created,
                row.Value.ToArray()
            )
        );
    }

    /// <summary>Repeats the reductions among what was collected of an incarnation.</summary>
    /// <param name="rows">The restored rows.</param>
    /// <param name="known">The incarnation, and the last revision up to which no change was missed.</param>
    /// <param name="reflected">The revision up to which the restored rows reflect it already.</param>
    /// <param name="mayBeShared">The last revision that both may have, if their fork is not recorded.</param>
    public void Conclude(IRowReader rows, KnownAccess known, long reflected, long mayBeShared)
    {
        var name = known.History ?? _incarnation;
        var where = known.History is null ? "" : $"in {name}, ";
        var changes = _collected.OrderBy(one => one.Revision).ToLookup(one => (one.Table, Name: NameOf(one)));
        foreach (var own in _credentials.Values)
        {
            // What an earlier restore has repeated may have been made up for since.
            var earlier = known.History is null ? null : Lineage.FindRepetition(rows, name, own);
            own.First = earlier is null ? own.First : earlier.VersionOf(earlier.Left);
            var after = Math.Max(reflected, earlier?.Repeated![name] ?? 0);
            own.RepeatReductions(rows, changes[(own.Table, own.Name)], name, after, mayBeShared, where);
        }

        foreach (
            var row in changes.Where(row => row.Key.Table == SystemTables.Revoked && row.Last().Revision > reflected)
        )
        {
            _revokedAtSite.Remove(row.Key.Name);
            if (row.Last().Value is { } value)
            {
                _revokedAtSite[row.Key.Name] = value;
            }
        }

        Discard();
        _known.Add(known);
    }

    /// <summary>Applies the reductions to the restored rows, as one more entry.</summary>
    public void Store()
    {
        var changes = Reduced
            .Select(one => ChangeOf(one.Table, one.Name, one.Value))
            .Concat(RevokedAtSite().Select(one => ChangeOf(SystemTables.Revoked, one.Key, one.Value)));
        byte[][] transactions =
        [
            .. from ofTable in changes.GroupBy(change => change.Table)
            from some in ofTable.Chunk(Transaction.MaximumOperations)
            select EntryCodec.EncodeTransaction(Transaction.Of(some)),
        ];
        if (transactions is [])
        {
            return;
        }

        using var rows = RowStore.Open(_folder);
        RevisionRaise.Apply(rows, transactions);
        _hasAddedRevision = true;
    }

    public void Print(TextWriter output)
    {
        if (_hasAddedRevision)
        {
            output.WriteLine($"repeated   the revocations and reductions of rights after revision {Position.Revision}");
        }

        foreach (var (kind, name, revoked, reasons, _) in Describe().Changes)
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

        if (Reduced.Any(one => one.IsUncertain))
        {
            output.WriteLine(
                "Where the backups can't tell, access is not given back. If you need none of the other "
                    + "incarnation's revocations, move its files away and restore again."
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
                    one.Table[1..^1],
                    one.Name,
                    one.Value is null,
                    one.Reasons,
                    one.IsUncertain
                )),
            ],
            _known,
            MayMissRevocations
        );

    private IEnumerable<RestoredCredential> Reduced => _credentials.Values.Where(one => one.Reasons.Length > 0);

    /// <summary>A secret that another incarnation has lost is revoked, wherever their fork seems to be.</summary>
    private void ObserveFormerSecrets(IRowReader later)
    {
        using var log = later.Changes(new ChangePosition(later.OldestRevision));
        log.ShowsRanges = true;
        while (log.NextTransaction())
        {
            while (log.NextChange())
            {
                if (
                    log.Table is [(byte)'$', ..]
                    && _credentials.TryGetValue(
                        (Encoding.UTF8.GetString(log.Table), Encoding.UTF8.GetString(log.Key)),
                        out var own
                    )
                    && later.Get(own.Table, log.Key, log.Revision) is { } row
                    && own.IsSameAs(row.Value)
                )
                {
                    _collected.Add(
                        new SystemChange(
                            log.Revision,
                            log.Time,
                            own.Table,
                            log.Key.ToArray(),
                            row.Created,
                            row.Value.ToArray()
                        )
                    );
                }
            }
        }
    }

    // A later incarnation may list a user or an issuer that the restored one has created again before the target.
    private IEnumerable<KeyValuePair<string, byte[]>> RevokedAtSite() =>
        _revokedAtSite.ExceptBy(
            from own in _credentials.Values
            where own is { Table: not SystemTables.Roles, Value: not null }
            select Revocations.KeyOf(own.Name, JsonElement.Parse(own.Value)),
            one => one.Key
        );

    private static string NameOf(SystemChange change) => Encoding.UTF8.GetString(change.Key);

    private static Operation ChangeOf(string table, string name, byte[]? value) =>
        value is null
            ? new Operation.Delete(table, Encoding.UTF8.GetBytes(name))
            : new Operation.Put(table, Encoding.UTF8.GetBytes(name), value, SystemTables.ContentType);
}

/// <summary>The field <c>access</c> of <c>backup restore --json</c>.</summary>
/// <param name="Repeated">Whether the restore has added revisions after its target.</param>
/// <param name="Incomplete">Whether it has warned that revoked tokens may work again.</param>
internal sealed record AccessOutput(
    bool Repeated,
    List<LostAccess> Changes,
    List<KnownAccess> KnownUpTo,
    bool Incomplete
);

/// <param name="Uncertain">Whether the backups can't tell if it should be lost.</param>
internal sealed record LostAccess(string Kind, string Name, bool Revoked, string[] Reasons, bool Uncertain);

/// <param name="History">Another incarnation; null for the one that was restored.</param>
internal sealed record KnownAccess(string? History, long Revision, string Time);

/// <summary>What is left of a token, a role or an issuer after a later version of it.</summary>
/// <param name="Value">Its row; null if nothing is left.</param>
/// <param name="Reasons">What it has lost, for the operator; empty if nothing.</param>
internal sealed record Reduction(byte[]? Value, IReadOnlyList<string> Reasons)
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
