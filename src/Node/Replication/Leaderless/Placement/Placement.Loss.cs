using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// <c>--accept-loss</c> for a placed table: an operator lets it continue without disks that are gone.
/// </content>
internal sealed partial class Placement
{
    /// <summary>
    /// For each partition that has lost its majority, makes the responding owners its only ones. A partition without
    /// any starts empty on another member. The other owners are abandoned, and set their rows aside if they return.
    /// </summary>
    /// <returns>Whether that is committed.</returns>
    public async Task<bool> AcceptLossAsync(Table table, CancellationToken stop)
    {
        // The lost disks may return with rows that no replica knows. So for a while, a delete leaves a tombstone even
        // if it finds no row.
        services.Gossip.ExpectReturningRows();

        // Find the disks that still respond: the owners, and the other members, which may take over lost partitions.
        var layoutDisks =
            services.Layouts.Of(table.Created)?.Partitions.SelectMany(layout => layout.All).Distinct() ?? [];
        var responding = await admin.FindRespondingAsync(table, layoutDisks, stop).ConfigureAwait(false);
        await disks.RefreshAsync(isUrgent: true).WaitAsync(stop).ConfigureAwait(false);
        var settingsOfCurrentMembers = disks.Update(Settings);
        var living = disks
            .Candidates(settingsOfCurrentMembers)
            .Where(member => disks.IsResponding(member.Disk))
            .ToList();
        responding.UnionWith(living.Select(member => member.Disk));

        // Commit the new layout, and then spread the list of abandoned disks through the gossip state.
        List<AcceptedLoss> losses = [];
        if (living.Count == 0 || !await ChangeLayoutAsync(table, AbandonLostDisks, stop).ConfigureAwait(false))
        {
            return false;
        }

        if (losses.Count > 0)
        {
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

    private static bool HasLostMajority(PartitionLayout layout, HashSet<Disk> responding) =>
        layout.Owners.Count(responding.Contains) <= layout.Owners.Length / 2;

    /// <summary>One loss for each node that has an unresponsive disk in a partition without a majority.</summary>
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

        // The node may be back with an empty disk, which must not be abandoned; 0 if it is not.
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
        // Prefer a member that accepts partitions. The rank, a hash, spreads the partitions over the members.
        var replacement = living.MaxBy(member =>
            (member.AcceptsPartitions && member.Weight > 0, Planner.Rank(number, member.Disk.Node))
        );
        return survivors.IsEmpty ? [replacement.Disk] : survivors;
    }
}
