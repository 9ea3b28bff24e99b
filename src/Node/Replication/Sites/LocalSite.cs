using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// This cluster, as the links to other sites and the background jobs of shared tables use it: it reads rows and
/// definitions, and proposes changes to the Raft log. Changes that are too long for one entry are staged: written to
/// the store in chunks, and applied with the last one. Their weight estimates the disk space that they need.
/// </summary>
/// <param name="Consensus">Proposes the received changes.</param>
/// <param name="Store">The rows.</param>
/// <param name="Definitions">Finds tables.</param>
/// <param name="Time">The node's clock.</param>
/// <param name="CheckDiskSpace">
/// Returns why the disks lack space for a transaction and changes of some weight; null if they have it.
/// </param>
internal sealed record LocalSite(
    IConsensus Consensus,
    IStateMachine Store,
    Definitions Definitions,
    TimeProvider Time,
    Func<byte[], long, string?> CheckDiskSpace
)
{
    /// <summary>
    /// The site's row is what this cluster stores about another site: the link's position, and the tables whose initial
    /// copy is complete. A longer list of those tables than this moves to a separate row.
    /// </summary>
    private const int MaxCopiedTablesInRow = 4;

    /// <summary>The version of the merge rules that adds deadlines. The next one adds clients' leases.</summary>
    private const int RulesWithDeadlines = 2;

    /// <summary>The format of log entries that only nodes which know the merge rules with deadlines accept.</summary>
    private const byte FormatOfRulesWithDeadlines = EntryFormats.OfSharedExpiry;

    /// <summary>The format that only nodes which know the merge rules with clients' leases accept.</summary>
    private const byte FormatOfRulesWithLeases = EntryFormats.OfHeldVersions;

    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// For each link, the greatest weight that it has tried to stage since it last applied staged changes. A failed
    /// attempt leaves its chunks in the history, where they use disk space. So the next attempt checks for this much
    /// free space from its first chunk on, instead of failing at the same point again.
    /// </summary>
    private readonly ConcurrentDictionary<string, long> _maxTriedWeight = new(StringComparer.Ordinal);

    /// <summary>Whether this leader has received a keep-alive for a lease (by its id) that is still alive.</summary>
    public Func<long, bool> IsKeptAlive { get; init; } = static _ => false;

    /// <summary>The revision that this node had applied when it became the leader.</summary>
    public Func<long> LeaderSince { get; init; } = static () => 0;

    /// <summary>Whether the cluster rejects writes for lack of disk space.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>
    /// The tables that a site shares with this one, as it last advertised them; null before its first response.
    /// </summary>
    public Func<string, ImmutableArray<AdvertisedTable>?> AdvertisedBy { get; init; } = static _ => null;

    /// <summary>The memory budget for the rows of tables that are being copied.</summary>
    public MemoryBudget Transfers { get; init; } = new NodeBudgets().SiteTransfers;

    /// <summary>The cluster's clock, in microseconds since 1970.</summary>
    public long Now => SitePageBuilder.Now(Consensus.Clock);

    /// <summary>The version of the merge rules that this site applies: 2 or 3, or null for version 1.</summary>
    public int? Rules
    {
        get
        {
            using var rows = Store.Read();
            return OwnSite.Read(rows)?.Rules;
        }
    }

    /// <summary>Writes a site's row without any changes, if it is unchanged since it was read.</summary>
    /// <returns>The row with its new revision.</returns>
    public Task<SiteRow> StoreRowAsync(SiteRow site, CancellationToken stop) =>
        ApplyAsync(site, changes: default, tables: [], stop);

    /// <summary>
    /// Applies a site's changes and writes its row (with the link's position) atomically, and only if the row is
    /// unchanged since it was read. So no change is skipped or applied out of order, despite crashes and changes of
    /// leader.
    /// </summary>
    /// <param name="site">The site's new row, with the revision at which it was read.</param>
    /// <param name="changes">The changes, of any length.</param>
    /// <param name="tables">The definitions that they were checked against.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <returns>The row with its new revision.</returns>
    public Task<SiteRow> ApplyAsync(
        SiteRow site,
        ReadOnlyMemory<byte> changes,
        IEnumerable<Table> tables,
        CancellationToken stop
    ) => ApplyAsync(site, staged: default, changes, tables, stop);

    /// <summary>
    /// Applies changes and writes the site's row like the other overload, after the chunks in
    /// <paramref name="staged"/>, which are already in the store.
    /// </summary>
    public async Task<SiteRow> ApplyAsync(
        SiteRow site,
        StagedChunks staged,
        ReadOnlyMemory<byte> changes,
        IEnumerable<Table> tables,
        CancellationToken stop
    )
    {
        Invariant.Holds(site.Revision > 0, "a link writes only a row that it has read");
        (site, staged, changes) = await StageAsync(site, staged, changes, stop);

        // The puts write the site's row, and its list of copied tables if that has a row of its own.
        (site, var puts) = site.ToPuts(MayStoreCopiedSeparately(site));
        // The merge finds the staged chunks under this key prefix. An empty one means that there are none.
        var prefix = staged.Count > 0 ? StagedChunks.PrefixOf(site.Name) : [];

        // One transaction: if the tables and the site's row are unchanged, merge the changes and write the row. A
        // transaction can require only so many definitions, and those beyond the limit are not checked.
        var merge = new Transaction(
            Requires: [.. tables.Take(Transaction.MaximumRequirements).Select(static one => one.Requirement!.Value)],
            If: [site.Unchanged()],
            Then:
            [
                new Operation.MergeChanges(site.Id, changes, Staged: prefix),
                .. puts,
                .. DropAbandonedChunks(site.Name, staged),
            ],
            Else: []
        );
        site = site with { Revision = await ProposeAsync(merge, site.EntryFormat, stop, staged.Weight) };
        if (staged.Count > 0)
        {
            _ = _maxTriedWeight.TryRemove(site.Name, out _);
        }

        return site;
    }

    /// <summary>Stages changes in the store, except for the last ones, which fit into one entry.</summary>
    /// <returns>The row with its new revision, all chunks staged so far, and those last changes.</returns>
    public async Task<(SiteRow Site, StagedChunks Staged, ReadOnlyMemory<byte> Left)> StageAsync(
        SiteRow site,
        StagedChunks staged,
        ReadOnlyMemory<byte> changes,
        CancellationToken stop
    )
    {
        while (changes.Length > StagedChunks.MaxChunkBytes)
        {
            // This transaction stores the next chunk, and gives the site's row a new revision.
            var next = staged.StageNext(site, changes[..StagedChunks.MaxChunkBytes]);
            staged = staged with { Count = staged.Count + 1 };
            var needed = Math.Max(staged.Weight, _maxTriedWeight.GetValueOrDefault(site.Name));
            _maxTriedWeight[site.Name] = needed;
            site = site with { Revision = await ProposeAsync(next, EntryFormats.OfSharedTables, stop, needed) };
            changes = changes[StagedChunks.MaxChunkBytes..];
        }

        return (site, staged, changes);
    }

    /// <summary>Finds a table as it is now.</summary>
    public Table? FindTable(string table)
    {
        using var rows = Store.Read();
        return Definitions.Find(rows, table, rows.Position.Revision);
    }

    /// <summary>Writes a definition, unless the table has changed since it was read.</summary>
    /// <returns>The table afterwards.</returns>
    public async Task<Table?> DefineAsync(
        string table,
        Table? known,
        TableDefinition definition,
        CancellationToken stop
    )
    {
        var put = new Operation.Put(
            SystemTables.Tables,
            Encoding.UTF8.GetBytes(table),
            DefinitionWriter.Stored(definition),
            SystemTables.ContentType
        );

        // The revision 0 requires that the table does not exist yet.
        var unchanged = new TableRequirement(table, known?.Revision ?? 0);
        var define = new Transaction(Requires: [unchanged], If: [], Then: [put], Else: []);
        _ = await ProposeAsync(define, SitesDefinition.EntryFormatOf(definition), stop);
        return FindTable(table);
    }

    /// <summary>Writes a transaction, in the oldest entry format that has shared tables.</summary>
    /// <returns>The revision afterwards.</returns>
    /// <exception cref="LinkException">It was not written, or may not have been.</exception>
    public Task<long> ProposeAsync(Transaction transaction, CancellationToken stop) =>
        ProposeAsync(transaction, EntryFormats.OfSharedTables, stop);

    /// <summary>
    /// Proposes a transaction that changes this site's <see cref="OwnSite.Origin"/>, in the entry format that this
    /// requires.
    /// </summary>
    public Task WriteOriginAsync(Transaction transaction, CancellationToken stop) =>
        ProposeAsync(transaction, EntryFormats.OfSpareOrigin, stop);

    /// <summary>
    /// Switches this site to a later version of the merge rules. The entry has the format that introduced that version,
    /// so that nodes which don't know those rules can't apply it.
    /// </summary>
    public Task AdoptRulesAsync(int rules, CancellationToken stop)
    {
        using var rows = Store.Read();
        var format = rules > RulesWithDeadlines ? FormatOfRulesWithLeases : FormatOfRulesWithDeadlines;
        return ProposeAsync((OwnSite.Read(rows)! with { Rules = rules }).ToReplace(rows), format, stop);
    }

    private async Task<long> ProposeAsync(Transaction transaction, byte format, CancellationToken stop, long weight = 0)
    {
        // Rules is null for version 1 of the merge rules. With a later version, nodes that know only version 1 would
        // merge differently, so the entry gets a format that they can't apply.
        var usesLaterRules = Rules is not null;
        var encoded = EntryCodec.EncodeTransactionWithFormat(
            usesLaterRules ? Math.Max(format, FormatOfRulesWithDeadlines) : format,
            transaction
        );
        // Only changes of rows are checked against the free disk space. An entry that only stores a position or a name
        // needs almost none. It must also pass on a full disk, because a stored confirmation lets history be compacted.
        var changesRows = weight > 0 || transaction.Then is [Operation.MergeChanges { Changes.IsEmpty: false }, ..];
        if (changesRows && CheckDiskSpace(encoded, weight) is { } spaceProblem)
        {
            // The reason Here means that the link is stalled by this cluster, not by the other site.
            throw new LinkException(LinkReason.Here, spaceProblem);
        }

        using var limit = new TimeLimit(_proposalTimeout, Time, stop);
        return RevisionOrThrow(await Consensus.ProposeAsync(encoded, Durability.Quorum, limit.Token));
    }

    private static long RevisionOrThrow(Proposal proposal) =>
        proposal switch
        {
            Proposal.Done { Outcome: Outcome.Transacted { Succeeded: true } done } => done.Revision,
            // A condition has failed. With the reason Starting, a link retries without reporting a fault.
            Proposal.Done => throw new LinkException(
                LinkReason.Starting,
                "the site or a table was changed here meanwhile"
            ),
            Proposal.TooNew => throw new LinkException(
                LinkReason.Version,
                "not all nodes here run a version with shared tables: 'raftctl status' shows them"
            ),
            Proposal.NoSpace tight => throw new LinkException(
                LinkReason.Here,
                $"the disk of {tight.Node} has too little free space for the changes: give it more space"
            ),
            Proposal.Overloaded => throw new LinkException(LinkReason.Here, "too many writes wait in this cluster"),
            _ => throw new LinkException(LinkReason.Here, "this cluster commits no writes now"),
        };

    /// <summary>
    /// Whether to store the list of copied tables in a separate row. A short list stays in the site's row, so that a
    /// cluster with few shared tables can be downgraded to the last release.
    /// </summary>
    private bool MayStoreCopiedSeparately(SiteRow site)
    {
        // Once it has moved out, it never moves back.
        if (site.IsCopiedApart)
        {
            return true;
        }

        if (site.Copied.Length <= MaxCopiedTablesInRow)
        {
            return false;
        }

        // Nodes of older releases would not find the list in a separate row. This site moves to the second page format
        // only once all its nodes are upgraded, so that format shows that none of them is left.
        using var rows = Store.Read();
        return OwnSite.Read(rows)?.Format >= PageFormats.Second;
    }

    /// <summary>
    /// Returns the operation that drops the chunks which an interrupted attempt left staged, if there are any. The link
    /// may never stage them again, because a third site may have delivered the same changes meanwhile.
    /// </summary>
    private Operation[] DropAbandonedChunks(string site, StagedChunks staged)
    {
        using var rows = Store.Read();

        // If this attempt has staged chunks itself, the merge consumes them, and nothing is abandoned.
        return staged.Count == 0 && StagedChunks.ExistFor(rows, site) ? [StagedChunks.Drop(site)] : [];
    }
}
