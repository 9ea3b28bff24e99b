using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// This cluster, as the links to other sites and the background jobs of shared tables use it: it reads rows and
/// definitions, and proposes transactions to the Raft log. <c>LocalSite.Merges.cs</c> applies another site's changes.
/// </summary>
/// <remarks>
/// A write that does not succeed throws a <see cref="LinkException"/>, and its caller tries again later.
/// </remarks>
/// <param name="CheckDiskSpace">
/// Returns why the disks lack space for an encoded transaction and its weight, an estimate of the bytes that applying
/// it needs; null if they have the space.
/// </param>
internal sealed partial record LocalSite(
    IConsensus Consensus,
    IStateMachine Store,
    Definitions Definitions,
    TimeProvider Time,
    Func<byte[], long, string?> CheckDiskSpace
)
{
    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Whether this leader has received a keep-alive for a lease (by its id) that is still alive.</summary>
    public Func<long, bool> IsKeptAlive { get; init; } = static _ => false;

    /// <summary>The id of the notice that would revoke a token, from its name and its row's value.</summary>
    public Func<string, ReadOnlyMemory<byte>, string> NoticeIdOf { get; init; } = static (_, _) => "";

    /// <summary>The revision that this node had applied when it became the leader.</summary>
    public long LeaderSince { get; init; }

    /// <summary>Makes the leader advance the failovers now, instead of at its next poll.</summary>
    public Action Wake { get; init; } = static () => { };

    /// <summary>Whether the cluster rejects writes for lack of disk space.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>
    /// The tables that a site shares with this one, as it last advertised them; null before its first response.
    /// </summary>
    public Func<string, ImmutableArray<AdvertisedTable>?> AdvertisedBy { get; init; } = static _ => null;

    /// <summary>The memory budget for the rows of tables that are being copied.</summary>
    public MemoryBudget Transfers { get; init; } = new NodeBudgets().SiteTransfers;

    /// <summary>This cluster's limits on stored outcomes, which apply to other sites' receipts too.</summary>
    public (long KeepForMs, int KeepAtMost) OutcomeLimits { get; init; } = (long.MaxValue, int.MaxValue);

    /// <summary>The cluster's clock, in microseconds since 1970.</summary>
    public long Now => SitePageBuilder.Now(Consensus.Clock);

    /// <summary>The newest position that this node has applied.</summary>
    public TimelinePosition Position
    {
        get
        {
            var timelines = Store.Timelines;
            return timelines.At(timelines.Revision);
        }
    }

    public Table? FindTable(string table)
    {
        using var rows = Store.Read();
        return Definitions.Find(rows, table, rows.Position.Revision);
    }

    /// <summary>Writes a definition, unless the table has changed since it was read.</summary>
    /// <returns>The table afterwards; null if a client has dropped it since.</returns>
    public Task<Table?> DefineAsync(string table, Table? known, TableDefinition definition, CancellationToken stop) =>
        DefineAsync(table, known, definition, isEndImplied: false, stop);

    /// <summary>
    /// Like the other overload. <paramref name="isEndImplied"/> says that a client of another site has ended the
    /// sharing by omitting <c>sites</c>, perhaps by accident. That is stored only so that operators are warned.
    /// </summary>
    public async Task<Table?> DefineAsync(
        string table,
        Table? known,
        TableDefinition definition,
        bool isEndImplied,
        CancellationToken stop
    )
    {
        // A lost column counts as omitted, unless the new definition says that it was dropped.
        var before = WithMissedColumns(known?.Definition ?? definition, definition);
        before = before with { FormerColumns = FormerColumn.Unite(before, definition.FormerColumns) };
        definition = definition with
        {
            ChangedDefaults = definition.IsFree ? [] : ChangedDefaults.After(before, definition),
            IsEnsured = known is { Definition.IsEnsured: true },
            FormerColumns = FormerColumn.WithOmissionsOf(
                definition,
                FormerColumn.After(before, definition, Store.Applied.Revision, named: null)
            ),
        };
        var put = new Operation.Put(
            SystemTables.Tables,
            Encoding.UTF8.GetBytes(table),
            DefinitionWriter.Stored(EndedSharing.RecordEnd(known?.Definition, definition, Now, isEndImplied)),
            SystemTables.ContentType
        );

        // The revision 0 requires that the table does not exist yet.
        var unchanged = new TableRequirement(table, known?.Revision ?? 0);
        var ofIndexes = AdoptedIndexes.Adapt(this, known, definition, stop);
        var define = new Transaction(Requires: [unchanged], If: [], Then: [put, .. ofIndexes], Else: []);
        var rebuilds = AdoptedIndexes.FindOutdated(this, known, definition);
        _ = await ProposeAsync(define, stop);

        // An index takes its id from its transaction's revision, so each needs its own.
        foreach (var rebuild in rebuilds)
        {
            _ = await ProposeAsync(Transaction.Of([rebuild]), stop);
        }

        return FindTable(table);
    }

    /// <summary>
    /// Adds the columns that were added and dropped again without this site's knowledge, because rows may have their
    /// values. A column that it still has takes its last form.
    /// </summary>
    private static TableDefinition WithMissedColumns(TableDefinition before, TableDefinition after) =>
        before.IsFree || after.Sharing.Changes is null
            ? before
            : before with
            {
                Columns =
                [
                    .. DefinitionChanges
                        .Of(after)
                        .Dropped.Where(one => before.Find(one.Name) is not null || before.FindFormer(one.Name) is null)
                        .UnionBy(before.Columns, static column => column.Name),
                ],
            };

    /// <summary>Commits a transaction.</summary>
    /// <param name="weight">An estimate of the disk space that applying it needs; 0 without one.</param>
    /// <returns>The revision afterwards.</returns>
    /// <exception cref="LinkException">It was not written, or may not have been.</exception>
    public async Task<long> ProposeAsync(Transaction transaction, CancellationToken stop, long weight = 0)
    {
        var encoded = EntryCodec.EncodeTransaction(transaction);
        ThrowIfDiskLacksSpace(transaction, encoded, weight);
        using var limit = new TimeLimit(_proposalTimeout, Time, stop);
        return RevisionOrThrow(await Consensus.ProposeAsync(encoded, Durability.Quorum, limit.Token));
    }

    /// <summary>
    /// Only changes of rows are checked. An entry that only stores a position or a name needs almost no space. It must
    /// also pass on a full disk, because a stored confirmation lets history be compacted.
    /// </summary>
    private void ThrowIfDiskLacksSpace(Transaction transaction, byte[] encoded, long weight)
    {
        var changesRows = weight > 0 || transaction.Then is [Operation.MergeChanges { Changes.IsEmpty: false }, ..];
        if (changesRows && CheckDiskSpace(encoded, weight) is { } spaceProblem)
        {
            // The reason Here means that the link is stalled by this cluster, not by the other site.
            throw new LinkException(LinkReason.Here, spaceProblem);
        }
    }

    private static long RevisionOrThrow(Proposal proposal) =>
        proposal switch
        {
            Proposal.Done { Outcome: Outcome.Transacted { Succeeded: true } done } => done.Revision,
            // A condition has failed. With the reason Starting, a link retries without reporting a fault.
            Proposal.Done => throw new LinkException(
                LinkReason.Starting,
                "the site or a table was changed concurrently in this cluster"
            ),
            Proposal.NoSpace tight => throw new LinkException(
                LinkReason.Here,
                $"the disk of {tight.Node} has too little free space for the changes: give it more space"
            ),
            Proposal.Overloaded => throw new LinkException(
                LinkReason.Here,
                "too many writes are queued in this cluster"
            ),
            _ => throw new LinkException(LinkReason.Here, "this cluster can't commit writes at the moment"),
        };
}
