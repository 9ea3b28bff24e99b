using System.Collections.Concurrent;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// The part of <see cref="LocalSite"/> (this cluster, as the links use it) that merges another site's changes into the
/// local rows. Each entry also writes <c>site</c>, the local row about that site, which has the link's position: the
/// revision of that site up to which its changes are here.
/// <para>
/// Changes that are too long for one log entry are staged: written to the store in chunks that have no effect yet. With
/// chunks of 4 MiB, changes of 10 MiB take three entries. Two stage a chunk each, and the third has the last 2 MiB, and
/// merges all of them atomically. <see cref="StagedChunks"/> has the <c>Count</c> of chunks that are staged so far, and
/// the <c>Weight</c> of the changes: the caller's estimate of the disk space that they need, or 0 without one.
/// </para>
/// <para>
/// <c>ProposeAsync</c> commits a transaction and returns its revision. It throws if a condition fails, or if the disks
/// lack space for the given weight.
/// </para>
/// </content>
internal sealed partial record LocalSite
{
    /// <summary>
    /// For each link, the greatest weight that it has tried to stage since it last applied staged changes. A failed
    /// attempt leaves its chunks in the history, where they use disk space. So the next attempt checks for this much
    /// free space from its first chunk on, instead of failing at the same point again.
    /// </summary>
    private readonly ConcurrentDictionary<string, long> _maxTriedWeight = new(StringComparer.Ordinal);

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
        Expect.That(site.Revision > 0, "a link writes only a row that it has read");
        (site, staged, changes) = await StageAsync(site, staged, changes, stop);

        (site, var puts) = site.ToPuts();
        // The merge finds the staged chunks under this key prefix. An empty one means that there are none.
        var prefix = staged.Count > 0 ? StagedChunks.PrefixOf(site.Name) : [];

        // One transaction: if the tables and the site's row are unchanged, merge the changes and write the row. A
        // transaction can require only so many definitions, and those beyond the limit are not checked.
        var merge = new Transaction(
            Requires:
            [
                .. tables.Take(Transaction.MaximumRequirements).Select(static table => table.Requirement!.Value),
            ],
            If: [site.Unchanged()],
            Then:
            [
                new Operation.MergeChanges(site.Id, changes, Staged: prefix),
                .. puts,
                .. DropAbandonedChunks(site.Name, staged),
            ],
            Else: []
        );
        site = site with { Revision = await ProposeAsync(merge, stop, staged.Weight) };
        if (staged.Count > 0)
        {
            _ = _maxTriedWeight.TryRemove(site.Name, out _);
        }

        return site;
    }

    /// <summary>Records in <see cref="RecentCopies"/> that tables will get rows without receipts.</summary>
    public Task RecordCopyAsync(SiteRow site, IEnumerable<Table> tables, CancellationToken stop)
    {
        using var rows = Store.Read();
        var names = tables.Select(static table => table.Name).ToList();
        var record = RecentCopies.Record(rows, site.Name, names, Now, OutcomeLimits.KeepForMs);
        return ProposeAsync(record, stop);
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
            var stageChunk = staged.StageNext(site, changes[..StagedChunks.MaxChunkBytes]);
            staged = staged with { Count = staged.Count + 1 };

            var requiredSpace = Math.Max(staged.Weight, _maxTriedWeight.GetValueOrDefault(site.Name));
            _maxTriedWeight[site.Name] = requiredSpace;
            site = site with { Revision = await ProposeAsync(stageChunk, stop, requiredSpace) };
            changes = changes[StagedChunks.MaxChunkBytes..];
        }

        return (site, staged, changes);
    }

    /// <summary>
    /// Returns the operation that drops the chunks which an interrupted attempt left staged, if there are any. The link
    /// may never stage them again, because a third site may have delivered the same changes meanwhile.
    /// </summary>
    private Operation[] DropAbandonedChunks(string site, StagedChunks staged)
    {
        using var rows = Store.Read();

        // If this attempt has staged chunks, its first chunk has dropped the older ones, and the merge drops the rest.
        return staged.Count == 0 && StagedChunks.ExistFor(rows, site) ? [StagedChunks.Drop(site)] : [];
    }
}
