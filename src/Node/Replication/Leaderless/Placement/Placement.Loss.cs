using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// <c>--accept-loss</c> for a placed table: an operator lets it continue without disks that are gone. A table's id is
/// <c>table.Created</c>, the revision that created it.
/// </content>
internal sealed partial class Placement
{
    /// <summary>
    /// For each partition that has lost its majority, makes the responding owners its only ones. A partition without
    /// any starts empty on another member. The other owners are abandoned, and set their rows aside if they return.
    /// </summary>
    /// <remarks>
    /// For example, B and C are gone. A partition on {A, B, C} continues on {A}, and ordinary moves add owners again.
    /// One on {A, B, D} still has its majority, and stays as it is.
    /// </remarks>
    /// <returns>Whether that is committed; false if no member responds, or this node no longer leads.</returns>
    public async Task<bool> AcceptLossAsync(Table table, CancellationToken stop)
    {
        // The lost disks may return with rows that no replica knows. Announce that before the table takes writes again:
        // for a while, a delete then leaves a tombstone even if it finds no row.
        services.Gossip.ExpectReturningRows();

        // Find the disks in the table's layout that still respond.
        var layoutDisks =
            services.Layouts.Of(table.Created)?.Partitions.SelectMany(layout => layout.All).Distinct() ?? [];
        var responding = await admin.FindRespondingAsync(table, layoutDisks, stop).ConfigureAwait(false);

        // Poll all members too (disks is the DiskMonitor), because any of them may take over a lost partition. Update
        // writes nothing: it returns the settings with the disks that the members have just reported.
        await disks.RefreshAsync(isUrgent: true).WaitAsync(stop).ConfigureAwait(false);
        var settingsOfCurrentMembers = disks.Update(Settings);
        var living = disks
            .Candidates(settingsOfCurrentMembers)
            .Where(member => disks.IsResponding(member.Disk))
            .ToList();
        responding.UnionWith(living.Select(member => member.Disk));

        // Commit the new layout. AbandonLostDisks fills in the losses.
        List<AcceptedLoss> losses = [];
        if (living.Count == 0 || !await ChangeLayoutAsync(table, AbandonLostDisks, stop).ConfigureAwait(false))
        {
            return false;
        }

        if (losses.Count > 0)
        {
            // Now name the abandoned disks in the gossip state, by which each learns of it if it returns.
            services.Gossip.ExpectReturningRows(losses);
            await services.Gossip.PersistAsync().ConfigureAwait(false);
            LossWarnings.Accepted(services.Logger, table.Name);
        }

        return true;

        // Builds the layout with the next version, in which the affected partitions also stop moving. It runs again
        // after a concurrent change of the layout, so the last list of losses is the committed one.
        TableLayout AbandonLostDisks(TableLayout known, long version)
        {
            losses = ListLosses(table, known, responding, version);
            var partitions = known.Partitions.Select(
                (layout, number) =>
                    HasLostMajority(layout, responding)
                        ? new PartitionLayout(version, RemainingOwners(layout, number, responding, living), Next: [])
                        : layout
            );
            return known with { Partitions = [.. partitions] };
        }
    }

    /// <summary>Whether no more than half of a partition's owners respond: 1 of 3, or 2 of 4.</summary>
    private static bool HasLostMajority(PartitionLayout layout, HashSet<Disk> responding) =>
        layout.Owners.Count(responding.Contains) <= layout.Owners.Length / 2;

    /// <summary>
    /// One loss for each node that has an unresponsive disk in a partition without a majority.
    /// <paramref name="version"/> is that of the first layout without those disks.
    /// </summary>
    private List<AcceptedLoss> ListLosses(Table table, TableLayout known, HashSet<Disk> responding, long version)
    {
        var nodes = known
            .Partitions.Where(layout => HasLostMajority(layout, responding))
            .SelectMany(layout => layout.All)
            .Except(responding)
            .Select(disk => disk.Node)
            .Distinct();
        return
        [
            .. nodes.Select(node =>
                AcceptedLoss.Of(services.Options.Environment, table.Created, node, NewDiskOf(node), version)
            ),
        ];

        // A loss abandons every disk of its node except this one: the new disk with which the node may already be back.
        // The id is 0 if there is none.
        ulong NewDiskOf(string node) => responding.FirstOrDefault(disk => disk.Node == node).Id;
    }

    /// <summary>A partition's responding owners, or one living member if there are none.</summary>
    private static ImmutableArray<Disk> RemainingOwners(
        PartitionLayout layout,
        int number,
        HashSet<Disk> responding,
        List<Candidate> living
    )
    {
        ImmutableArray<Disk> survivors = [.. layout.Owners.Where(responding.Contains)];

        // True sorts above false, so a member that has space and is meant to own partitions comes first. Among those,
        // the rank (a hash of the partition's number and the member's name) spreads the partitions evenly.
        var replacement = living.MaxBy(member =>
            (member.AcceptsPartitions && member.Weight > 0, Planner.Rank(number, member.Disk.Node))
        );
        return survivors.IsEmpty ? [replacement.Disk] : survivors;
    }
}
