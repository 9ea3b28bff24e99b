using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Budgets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>This cluster, as the links to other sites read and write it.</summary>
/// <param name="Consensus">Proposes what came.</param>
/// <param name="Store">The rows.</param>
/// <param name="Definitions">Finds tables.</param>
/// <param name="Time">The node's clock.</param>
/// <param name="RefuseRoom">
/// Says why the disks have no room for a transaction and changes of some weight; null when they have.
/// </param>
internal sealed record LocalSite(
    IConsensus Consensus, IStateMachine Store, Definitions Definitions, TimeProvider Time,
    Func<byte[], long, string?> RefuseRoom)
{
    private const int MostCopiesInRow = 4;

    private static readonly TimeSpan _proposal = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The greatest weight that each link has tried since it last applied such a list. Each try leaves its parts as
    /// history, so a link must not begin again before there is room for that.
    /// </summary>
    private readonly ConcurrentDictionary<string, long> _tried = new(StringComparer.Ordinal);

    /// <inheritdoc cref="Leases.LeaseKeeper.IsKeptAlive"/>
    public Func<long, bool> IsKeptAlive { get; init; } = static _ => false;

    /// <summary>The revision that this node had applied when it began to lead.</summary>
    public Func<long> LeadsSince { get; init; } = static () => 0;

    /// <inheritdoc cref="LostVersions.IsDiskLow"/>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>The tables that a site shares with this one, as it said last; null until it was heard.</summary>
    public Func<string, ImmutableArray<ToldTable>?> ToldBy { get; init; } = static _ => null;

    /// <summary>The budget for rows that are gathered while tables are copied.</summary>
    public MemoryBudget Transfers { get; init; } = new NodeBudgets().SiteTransfers;

    /// <summary>The cluster's clock, in microseconds since 1970.</summary>
    public long Now => SharedChanges.Now(Consensus.Clock);

    /// <inheritdoc cref="OwnSite.Rules"/>
    public int? Rules
    {
        get
        {
            using var rows = Store.Read();
            return OwnSite.Read(rows)?.Rules;
        }
    }

    /// <summary>
    /// Applies changes of a site, and writes its row with them: both or neither, and only if the row is as it was read. So no change is skipped or
    /// applied out of its order, whatever crashes and whoever leads.
    /// </summary>
    /// <param name="site">The site's row as it is to be, with the revision at which it was read.</param>
    /// <param name="changes">The changes, of any length.</param>
    /// <param name="tables">The definitions that they were checked against.</param>
    /// <param name="stop">Gives up.</param>
    /// <returns>The row with its new revision.</returns>
    public Task<SiteRow> ApplyAsync(
        SiteRow site, ReadOnlyMemory<byte> changes, IEnumerable<Table> tables, CancellationToken stop) =>
        ApplyAsync(site, default, changes, tables, stop);

    /// <summary>The same for changes whose beginning is staged.</summary>
    public async Task<SiteRow> ApplyAsync(
        SiteRow site, StagedParts staged, ReadOnlyMemory<byte> changes, IEnumerable<Table> tables,
        CancellationToken stop)
    {
        Invariant.Holds(site.Revision > 0, "a link writes only a row that it has read");
        (site, staged, changes) = await StageAsync(site, staged, changes, stop);
        (site, var puts) = site.ToPuts(MayKeepCopiesApart(site));
        var prefix = staged.Count > 0 ? StagedParts.PrefixOf(site.Name) : [];
        var merge = new Transaction(
            [.. tables.Take(Transaction.MaximumRequirements).Select(static table => table.Requirement!.Value)],
            [site.Unchanged()],
            [new Operation.MergeChanges(site.Id, changes, prefix), .. puts, .. DropLeftOver(site.Name, staged)],
            []);
        site = site with { Revision = await ProposeAsync(merge, site.EntryFormat, stop, staged.Weight) };
        if (staged.Count > 0)
        {
            _ = _tried.TryRemove(site.Name, out _);
        }

        return site;
    }

    /// <summary>Stages changes, but for the last ones that fit into one entry.</summary>
    /// <returns>The row with its new revision, all parts so far, and those last changes.</returns>
    public async Task<(SiteRow Site, StagedParts Staged, ReadOnlyMemory<byte> Left)> StageAsync(
        SiteRow site, StagedParts staged, ReadOnlyMemory<byte> changes, CancellationToken stop)
    {
        for (; changes.Length > StagedParts.Longest; changes = changes[StagedParts.Longest..])
        {
            var next = staged.ToNext(site, changes[..StagedParts.Longest]);
            staged = staged with { Count = staged.Count + 1 };
            var needed = _tried[site.Name] = Math.Max(staged.Weight, _tried.GetValueOrDefault(site.Name));
            site = site with { Revision = await ProposeAsync(next, EntryFormats.OfLeaderless, stop, needed) };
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
        string table, Table? known, TableDefinition definition, CancellationToken stop)
    {
        var put = new Operation.Put(SystemTables.Tables, Encoding.UTF8.GetBytes(table),
            DefinitionWriter.Stored(definition), SystemTables.ContentType);
        var define = new Transaction([new TableRequirement(table, known?.Revision ?? 0)], [], [put], []);
        _ = await ProposeAsync(define, SitesDefinition.EntryFormatOf(definition), stop);
        return FindTable(table);
    }

    /// <summary>Writes a transaction, in the entry format that only nodes with shared tables apply.</summary>
    /// <returns>The revision afterwards.</returns>
    /// <exception cref="LinkFault">It was not written, or may not have been.</exception>
    public Task<long> ProposeAsync(Transaction transaction, CancellationToken stop) =>
        ProposeAsync(transaction, EntryFormats.OfLeaderless, stop);

    /// <summary>Writes this site's row with another <see cref="OwnSite.Origin"/>.</summary>
    public Task WriteOriginAsync(Transaction transaction, CancellationToken stop) =>
        ProposeAsync(transaction, EntryFormats.OfSpareOrigin, stop);

    /// <summary>Has entries applied by later rules from now on. Nodes of older versions can't apply this one.</summary>
    public Task TakeRulesAsync(int rules, CancellationToken stop)
    {
        using var rows = Store.Read();
        var format = rules > 2 ? EntryFormats.OfHeldVersions : EntryFormats.OfSharedExpiry;
        return ProposeAsync((OwnSite.Read(rows)! with { Rules = rules }).ToReplace(rows), format, stop);
    }

    private async Task<long> ProposeAsync(Transaction transaction, byte format, CancellationToken stop, long weight = 0)
    {
        var encoded = EntryCodec.EncodeTransactionOf(
            Rules is null ? format : Math.Max(format, EntryFormats.OfSharedExpiry), transaction);
        // Positions and names take no room to speak of, and a confirmation lets history go.
        if ((weight > 0 || transaction.Then is [Operation.MergeChanges { Changes.IsEmpty: false }, ..])
            && RefuseRoom(encoded, weight) is { } full)
        {
            throw new LinkFault(LinkReason.Here, full);
        }

        using var limit = new TimeLimit(_proposal, Time, stop);
        return await Consensus.ProposeAsync(encoded, Durability.Quorum, limit.Token) switch
        {
            Proposal.Done { Outcome: Outcome.Transacted { Succeeded: true } done } => done.Revision,
            Proposal.Done => throw new LinkFault(LinkReason.Starting, "the site or a table was changed here meanwhile"),
            Proposal.TooNew => throw new LinkFault(LinkReason.Version, "not all nodes here run a version with shared tables: 'raftctl status' shows them"),
            Proposal.NoRoom tight => throw new LinkFault(
                LinkReason.Here, $"the disk of {tight.Node} has too little free space for the changes: give it more space"),
            Proposal.Overloaded => throw new LinkFault(LinkReason.Here, "too many writes wait in this cluster"),
            _ => throw new LinkFault(LinkReason.Here, "this cluster commits no writes now"),
        };
    }

    /// <summary>
    /// A short list stays in the site's row, so a cluster with few shared tables can go back to the last release.
    /// </summary>
    private bool MayKeepCopiesApart(SiteRow site)
    {
        if (site.IsCopiedApart || site.Copied.Length <= MostCopiesInRow)
        {
            return site.IsCopiedApart;
        }

        using var rows = Store.Read();
        return OwnSite.Read(rows)?.Format >= PageFormats.Second;
    }

    /// <summary>A try that broke off leaves its parts, and a third site may bring those changes first.</summary>
    private Operation[] DropLeftOver(string site, StagedParts staged)
    {
        using var rows = Store.Read();
        return staged.Count == 0 && StagedParts.AreIn(rows, site) ? [StagedParts.Drop(site)] : [];
    }
}
