using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the operations on placed tables, whose layouts say which disks store each of their partitions. This
/// part is <c>--accept-loss</c>: an operator lets a table continue without disks that are gone. Until then, a partition
/// that has lost most of its owners reaches no majority, and can't move either. A table's id is <c>table.Created</c>,
/// the revision that created it. A partition's <c>Owners</c> store it now, and its <c>Next</c> owners after a move.
/// <c>admin</c> probes given disks, <c>diskMonitor</c> polls all members for the disks that they have now, and
/// <c>Settings</c> has their zones and weights.
/// </content>
internal sealed partial class Placement
{
    /// <summary>
    /// For each partition that has lost its majority, makes the responding owners its only ones. A partition without
    /// any starts empty on another member. The other owners are abandoned, and move their rows to a file if they
    /// return.
    /// </summary>
    /// <remarks>
    /// For example, B and C are gone. A partition on {A, B, C} continues on {A}, and ordinary moves add owners again.
    /// One on {A, B, D} still has its majority, and stays as it is.
    /// </remarks>
    /// <returns>Whether that is committed; false if no member responds, or this node no longer leads.</returns>
    public async Task<bool> AcceptLossAsync(Table table, CancellationToken stop)
    {
        // A lost disk may return with a row that no other replica has, and that a client has deleted meanwhile. So from
        // now on, a delete must leave a tombstone even if it finds no row. Gossip is the state that nodes exchange with
        // every request, so the probes below tell the replicas that. Which disks are lost is not known yet.
        services.Gossip.ExpectReturningRows(losses: []);

        // Find the disks in the table's layout that still respond.
        var layoutDisks =
            services.Layouts.Of(table.Created)?.Partitions.SelectMany(layout => layout.AllDisks).Distinct() ?? [];
        var respondingDisks = await admin.FindRespondingAsync(table, layoutDisks, stop);

        // Any member may take over a lost partition, even one that the layout does not name.
        var respondingMembers = await FindRespondingMembersAsync(stop);
        if (respondingMembers.Count == 0)
        {
            return false;
        }

        respondingDisks.UnionWith(respondingMembers.Select(member => member.Disk));

        // Commit the new layout. The callback runs again if the layout was changed concurrently, so it also lists the
        // losses: the last list belongs to the layout that is committed.
        List<AcceptedLoss> losses = [];
        var isCommitted = await ChangeLayoutAsync(
            table,
            (current, version) =>
            {
                losses = ListLosses(table, current, respondingDisks, version);
                return WithoutLostOwners(current, version, respondingDisks, respondingMembers);
            },
            stop
        );
        if (!isCommitted)
        {
            return false;
        }

        if (losses.Count > 0)
        {
            // Repeat the announcement with the abandoned disks, so that each learns from gossip that it is abandoned.
            services.Gossip.ExpectReturningRows(losses);
            await services.Gossip.PersistAsync();
            LossWarnings.Accepted(services.Logger, table.Name);
        }

        return true;
    }

    /// <summary>
    /// Builds the next layout. Each partition that has lost its majority keeps only responding disks, and stops moving.
    /// </summary>
    private static TableLayout WithoutLostOwners(
        TableLayout current,
        long version,
        HashSet<Disk> respondingDisks,
        List<Candidate> respondingMembers
    )
    {
        var partitions = current.Partitions.ToArray();
        for (var number = 0; number < partitions.Length; number++)
        {
            if (HasLostMajority(partitions[number], respondingDisks))
            {
                var owners = RemainingOwners(partitions[number], number, respondingDisks, respondingMembers);
                partitions[number] = new PartitionLayout(version, owners, Next: []);
            }
        }

        return current with
        {
            Partitions = [.. partitions],
        };
    }

    /// <summary>Polls all members now, and returns those that respond, with the disks that they report.</summary>
    private async Task<List<Candidate>> FindRespondingMembersAsync(CancellationToken stop)
    {
        await diskMonitor.RefreshAsync(isUrgent: true).WaitAsync(stop);
        var members = diskMonitor.Candidates(diskMonitor.WithReports(Settings));
        return members.FindAll(member => diskMonitor.IsResponding(member.Disk));
    }

    /// <summary>Whether no more than half of a partition's owners respond: 1 of 3, or 2 of 4.</summary>
    private static bool HasLostMajority(PartitionLayout layout, HashSet<Disk> respondingDisks) =>
        layout.Owners.Count(respondingDisks.Contains) <= layout.Owners.Length / 2;

    /// <summary>
    /// One record of a loss, which gossip will spread, for each node that has an unresponsive disk in a partition
    /// without a majority. <paramref name="version"/> is that of the first layout without those disks.
    /// </summary>
    private List<AcceptedLoss> ListLosses(Table table, TableLayout current, HashSet<Disk> respondingDisks, long version)
    {
        var nodes = current
            .Partitions.Where(layout => HasLostMajority(layout, respondingDisks))
            .SelectMany(layout => layout.AllDisks)
            .Except(respondingDisks)
            .Select(disk => disk.Node)
            .Distinct();

        // The environment supplies the random id of each loss.
        return
        [
            .. nodes.Select(node =>
                AcceptedLoss.Of(services.Options.Environment, table.Created, node, NewDiskOf(node), version)
            ),
        ];

        // The node may already be back with a new, empty disk. The loss names that one, so that it is not abandoned
        // too. The id is 0 if there is none.
        ulong NewDiskOf(string node) => respondingDisks.FirstOrDefault(disk => disk.Node == node).Id;
    }

    /// <summary>A partition's responding owners, or one responding member if there are none.</summary>
    private static ImmutableArray<Disk> RemainingOwners(
        PartitionLayout layout,
        int number,
        HashSet<Disk> respondingDisks,
        List<Candidate> respondingMembers
    )
    {
        ImmutableArray<Disk> survivors = [.. layout.Owners.Where(respondingDisks.Contains)];

        // True sorts above false, so a member that has space and is meant to own partitions comes first. Among those,
        // the rank (a hash of the partition's number and the member's name) spreads the partitions evenly.
        var replacement = respondingMembers.MaxBy(member =>
            (member.AcceptsPartitions && member.Weight > 0, Planner.Rank(number, member.Disk.Node))
        );
        return survivors.IsEmpty ? [replacement.Disk] : survivors;
    }
}
