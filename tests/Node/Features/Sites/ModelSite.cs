using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>
/// One of three sites that share the table <c>t</c>. It has the real store and the real pages, and no network and no
/// threads: its links take a step when the test says so.
/// </summary>
internal sealed class ModelSite : IDisposable
{
    private const string Shared = "t";
    private static readonly RowStoreOptions _small = new() { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 };

    private readonly TemporaryFolder _folder = new();
    private readonly Definitions _definitions = new();
    private readonly Func<long> _clock;
    private readonly int _mergeRules;
    private readonly string _rule;
    private readonly ulong _base;
    private readonly List<byte[]> _log = [];
    private Link[] _links = [new(), new(), new()];
    private (int Entries, Link[] Links) _backup;
    private RowStore _store;
    private long _dropped;

    /// <summary>With <c>hasRealId</c>, its id has the hash of its name. Otherwise ids sort like the numbers.</summary>
    public ModelSite(
        int number,
        string rule,
        Func<long> clock,
        bool hasRealId = false,
        string? columns = null,
        Action<ModelSite>? beforeSharing = null,
        int mergeRules = 4
    )
    {
        var upperHalf = hasRealId ? SiteNames.HashOf($"s{number}") : (ulong)number + 1;
        (Number, Id, _clock) = (number, (upperHalf << 32) | 1, clock);
        _mergeRules = mergeRules;
        _store = RowStore.Open(Path.Combine(_folder.Path, $"{Id}"), _small);
        Do(Own.ToPut());
        foreach (var other in Enumerable.Range(0, 3).Where(other => other != number))
        {
            Do(new SiteRow([], 0, [], Format: SiteFormat.Current) { Name = $"s{other}" }.ToPut());
        }

        beforeSharing?.Invoke(this);
        (_rule, _base) = (rule, Id + 0xb000);
        Define(columns);
        Save();
    }

    public int Number { get; }

    public ulong Id { get; private set; }

    public long Revision => _store.Applied.Revision;

    /// <summary>Whether its links request deltas.</summary>
    public bool AcceptsDeltas { get; init; }

    /// <summary>The length of each delta that it has expanded.</summary>
    public List<int> DeltaLengths { get; } = [];

    /// <summary>How many pages it has needed with whole rows, because it lacked the base of a delta.</summary>
    public int MissedBases { get; private set; }

    private OwnSite Own => new($"s{Number}", Id, Format: SiteFormat.Current) { MergeRulesVersion = _mergeRules };

    /// <summary>Stores the table's definition, at this site only.</summary>
    public void Define(string? columns)
    {
        var sharing = $$"""{"edition":1,"since":0,"base":"{{_base:x16}}"}""";
        var rules = $"\"conflicts\":\"{_rule}\"" + (columns is null ? "" : $",\"columns\":{columns}");
        var table = $$"""{"key":"given","sites":["s0","s1","s2"],{{rules}},"sharing":{{sharing}}}""";
        Do(new Operation.Put(SystemTables.Tables, Bytes(Shared), Bytes(table), "application/json", default));
    }

    /// <summary>Writes a row; null removes it.</summary>
    public void Set(string key, string? value) =>
        Do(
            value is null
                ? new Operation.Delete(Shared, Bytes(key))
                : new Operation.Put(Shared, Bytes(key), Bytes(value), "application/json", default)
        );

    /// <summary>The versions of a row. Without any, it has seen what the forgotten tombstones had.</summary>
    public RowVersions Row(string key)
    {
        using var rows = _store.Read();
        var row = SharedRows.Read(rows, Shared, Bytes(key), Revision, baseOrigin: 0).Versions;
        return row.Newest is null ? RowVersions.Of(SharedRows.Forgotten(rows, Shared, Revision), []) : row;
    }

    /// <summary>The stored record of a row; null for none.</summary>
    public SharedRecord? Record(string key)
    {
        using var rows = _store.Read();
        var stored = rows.Get(SystemTables.Versions, SharedRows.RecordKeyOf(Shared, Bytes(key)), Revision);
        return stored is null ? null : SharedRecord.Read(stored.Value);
    }

    /// <summary>The site or origin that the change feed names for the newest change of a row.</summary>
    public string? LastWriter(string key)
    {
        using var rows = _store.Read();
        var revision = rows.Get(Shared, Bytes(key), Revision)!.Revision;
        return new WritingSites(rows).Of(Bytes(Shared), Bytes(key), revision);
    }

    /// <summary>What the change log says of the last change of any row of the table.</summary>
    public ChangeOperation? LastChange()
    {
        using var rows = _store.Read();
        using var changes = rows.Changes(new ChangePosition(rows.OldestRevision));
        ChangeOperation? last = null;
        while (changes.NextTransaction())
        {
            while (changes.NextChange())
            {
                last = changes.Table.SequenceEqual(Bytes(Shared)) ? changes.ExactKind : last;
            }
        }

        return last;
    }

    /// <summary>Ends a row's lease, as the leader does when its time has run out.</summary>
    public void Expire(string key)
    {
        var id = Leased(key)!.Value.Lease;
        long created;
        using (var rows = _store.Read())
        {
            created = rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), Revision)!.Created;
        }

        Do(new Operation.EndLeases([id], Term: 1) { Created = [created] });
    }

    /// <summary>The versions of a row that lost.</summary>
    public List<RowVersion> Lost(string key)
    {
        using var rows = _store.Read();
        var keys = KeyRange.Prefix((byte[])[.. SharedRows.RecordKeyOf(Shared, Bytes(key)), 0]);
        return
        [
            .. rows.Range(SystemTables.Conflicts, keys, Revision)
                .Select(static row => ConflictRecord.Read(row.Value).Versions.Newest!),
        ];
    }

    /// <summary>Its changes from a revision on; without one, a copy of the table.</summary>
    public SitePage Answer(ModelSite asker, long? from, bool sendsDeltas = false)
    {
        using var rows = _store.Read();
        var link = _links[asker.Number];
        var site = new SiteRow([], link.Position, [], link.Id) { Name = asker.Own.Name };
        var changes = new SitePageBuilder(rows, _definitions, Own, site, asker.Id, TimeProvider.System)
        {
            SendsDeltas = sendsDeltas,
        };
        return from is { } first ? changes.ReadLog(first) : changes.ReadTablePage(Shared, Revision, [])!;
    }

    /// <summary>Asks another site for its changes, or for a copy, unless an answer is on its way.</summary>
    /// <returns>Whether the answer is a copy.</returns>
    public bool Ask(ModelSite other)
    {
        var link = _links[other.Number];
        if (link.Page is null)
        {
            var copies = link.Id != other.Id || link.Position < other._dropped;
            var page = other.Answer(this, copies ? null : link.Position + 1);
            var withDeltas = AcceptsDeltas && !copies ? other.Answer(this, link.Position + 1, true) : null;
            _links[other.Number] = link = link with { Page = page, Copies = copies, WithDeltas = withDeltas };
        }

        return link.Copies;
    }

    /// <summary>Applies the answer of another site, as <see cref="SiteLink"/> and its transfers do.</summary>
    public void Hear(ModelSite other)
    {
        var copies = Ask(other);
        var (page, parts) = (_links[other.Number].Page!, new ChangeChunks(long.MaxValue));
        using (var rows = _store.Read())
        {
            var table = _definitions.Find(rows, Shared, Revision)!;
            foreach (var change in Expand(rows, _links[other.Number].WithDeltas) ?? SiteChange.ReadAll(page.Changes))
            {
                if (
                    change.Kind == SiteChangeKind.Commit
                    || IncomingChanges.IsNew(rows, table, change.Kind, IncomingChanges.ParseAndValidate(change, table))
                )
                {
                    var isJustLost = change.Kind == SiteChangeKind.Lost && !copies;
                    parts.Add(isJustLost ? change with { Kind = SiteChangeKind.JustLost } : change);
                }
            }
        }

        if (page.Head.Forgotten is { } forgotten)
        {
            parts.Add(new SiteChange(SiteChangeKind.Forgotten, Shared, forgotten));
        }

        Do(new Operation.MergeChanges(page.Head.Site.Id, parts.OpenChunk));
        _links[other.Number] = new Link(page.Head.Site.Id, page.Head.Next - 1, Settled: copies ? null : page.Head);
    }

    /// <summary>Sets a link back, so that it receives some changes a second time.</summary>
    public void RepeatFrom(ModelSite other, int revisions)
    {
        var link = _links[other.Number];
        _links[other.Number] = new Link(link.Id, Math.Max(0, link.Position - revisions));
    }

    /// <summary>Forgets the tombstones that all sites have confirmed, as <see cref="SharedTombstones"/> does.</summary>
    public void Sweep()
    {
        var heads = _links.Where((_, at) => at != Number).Select(static link => link.Settled).ToList();
        var parts = new ChangeChunks(long.MaxValue);
        using (var rows = _store.Read())
        {
            foreach (var row in rows.Range(SystemTables.Versions, SharedRows.KeysOf(Shared), Revision))
            {
                var record = SharedRecord.Read(row.Value);
                var time = SharedRows.LatestTimeIn(record.Versions.Seen);
                if (
                    (record.IsTombstone || record.IsDeleted)
                    && time < rows.Position.Time
                    && heads.TrueForAll(head => row.Revision <= head?.Confirmed && time < head.Time)
                )
                {
                    parts.Add(new SiteChange(SiteChangeKind.Forget, Shared, row.Value));
                }
            }
        }

        Do(new Operation.MergeChanges(0, parts.OpenChunk));
    }

    /// <summary>Sites that lack any of its changes must copy the table from now on.</summary>
    public void DropHistory() => _dropped = Revision;

    public void Save() => _backup = (_log.Count, [.. _links.Select(static link => new Link(link.Id, link.Position))]);

    /// <summary>Goes back to the last <see cref="Save"/>, under a new id.</summary>
    public void Restore()
    {
        _store.Abandon();
        (Id, _links) = (Id + 0x10, [.. _backup.Links]);
        _store = RowStore.Open(Path.Combine(_folder.Path, $"{Id}"), _small);
        _log.RemoveRange(_backup.Entries, _log.Count - _backup.Entries);
        _log.ForEach(entry => _store.Apply(_store.Applied.Index + 1, 1, entry));
        Do(Own.ToPut());
        _dropped = 0;
    }

    /// <summary>A row's value, lease and expiry; null when it is not there.</summary>
    public (string Value, long Lease, Expiry Expiry)? Leased(string key)
    {
        using var rows = _store.Read();
        if (rows.Get(Shared, Bytes(key), Revision) is not { } row)
        {
            return null;
        }

        var lease = rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(row.Lease), Revision);
        var expiry = lease is null ? default : ExpiryLeases.StoredExpiry(row.Lease, LeaseRecord.Read(lease.Value.Span));
        return (System.Text.Encoding.UTF8.GetString(row.Value.Span), row.Lease, expiry);
    }

    /// <summary>Makes a lease as a client does.</summary>
    public long Grant()
    {
        Do(new Operation.GrantLease(10_000, Owner: null));
        return Revision;
    }

    /// <summary>Ends all proxy leases, as <see cref="OrphanedRows"/> does when their time has come.</summary>
    public void EndProxies()
    {
        using var rows = _store.Read();
        foreach (var (id, _, _) in ExpiryLeases.Proxies(rows))
        {
            Do(new Operation.EndLeases([id], Term: 0));
        }
    }

    /// <summary>Has all sites hear each other several times.</summary>
    public static void Meet(ModelSite[] sites)
    {
        for (var round = 0; round < 6; round++)
        {
            foreach (var site in sites)
            {
                Array.ForEach([.. sites.Where(other => other != site)], site.Hear);
            }
        }
    }

    /// <summary>Drops a large table that is not shared.</summary>
    public void Drop(string table)
    {
        var definition = Transaction.Of(new Operation.Delete(SystemTables.Tables, Bytes(table)));
        ReadOnlyMemory<byte> drop = EntryCodec.EncodeTransaction(
            new Clearing(definition, table, KeyRange.All, default)
        );
        _log.Add(EntryCodec.ComposeEntryForVersion(EntryCodec.Format, new(1, 2), _clock(), [drop]));
        _store.Apply(_store.Applied.Index + 1, 1, _log[^1]);
    }

    public void Do(params Operation[] operations) => DoIn(EntryCodec.Format, operations);

    public void DoIn(byte format, params Operation[] operations)
    {
        ReadOnlyMemory<byte> transaction = EntryCodec.EncodeTransaction(Transaction.Of(operations));
        _log.Add(EntryCodec.ComposeEntryForVersion(format, new(1, 2), _clock(), [transaction]));
        Assert.IsType<Outcome.Transacted>(Assert.Single(_store.Apply(_store.Applied.Index + 1, 1, _log[^1])));
    }

    public void Dispose()
    {
        _store.Abandon();
        _folder.Dispose();
    }

    // The changes of a page with deltas; null if the page with whole rows is needed.
    private List<SiteChange>? Expand(IRowReader rows, SitePage? page)
    {
        if (page is null)
        {
            return null;
        }

        var expander = new DeltaExpander();
        var received = SiteChange.ReadAll(page.Changes).ToList();
        try
        {
            var expanded = received.ConvertAll(change => expander.Expand(rows, change));
            DeltaLengths.AddRange(
                received.Where(static one => one.Kind == SiteChangeKind.Delta).Select(static one => one.Record.Length)
            );
            return expanded;
        }
        catch (MissingBaseException)
        {
            MissedBases++;
            return null;
        }
    }

    private sealed record Link(
        ulong Id = 0,
        long Position = 0,
        PageHead? Settled = null,
        SitePage? Page = null,
        bool Copies = false,
        SitePage? WithDeltas = null
    );
}
