using System.Collections.Immutable;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the operations on placed tables. Such a table is split into partitions, and can't store a row until a
/// layout lists the members' disks that own each. This part builds the first layout of a new table, and changes the
/// settings from which <see cref="PartitionMover"/> plans moves: the members' zones and weights (their relative shares
/// of the partitions), and the pause. <c>Settings</c> are those in the Raft log, and <c>diskMonitor</c> is the
/// <see cref="DiskMonitor"/>, which polls the members and remembers what they have reported.
/// </content>
internal sealed partial class Placement
{
    /// <summary>How long a new table waits for the responses of all members.</summary>
    private static readonly TimeSpan _timeoutForAll = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Polls all members now, even those that were polled a moment ago, so that <see cref="FirstLayout"/> knows their
    /// disks. It waits only briefly for a silent one, and then returns without an error.
    /// </summary>
    public async Task PollMembersAsync(TimeSpan timeout, CancellationToken stop) =>
        await diskMonitor
            .RefreshAsync(isUrgent: true)
            .WaitAsync(timeout < _timeoutForAll ? timeout : _timeoutForAll, services.Time, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Places a new table, with <paramref name="n"/> owners for each partition, on the members that respond and have
    /// free space. If those are too few, it uses the others too.
    /// </summary>
    /// <returns>Null when some partition could not reach a majority, because too few members have responded.</returns>
    public TableLayout? FirstLayout(int n, int partitions, string table)
    {
        var members = diskMonitor.Candidates(diskMonitor.WithReports(Settings));
        var noOwners = Enumerable.Repeat(ImmutableArray<Disk>.Empty, partitions);
        var plan = new Planner(members, n, table).Plan(noOwners);
        if (Array.Exists(plan, owners => owners.Length < n))
        {
            // Plan again from that result, and let the silent and the full members fill its gaps.
            var allAccepting = members.Select(member => member with { AcceptsPartitions = true });
            plan = new Planner(allAccepting, n, table).Plan(plan);
        }

        return Array.TrueForAll(plan, HasMajorityOfKnownDisks) ? TableLayout.First(services.Options.Epoch, plan) : null;

        // A member that has never responded has a placeholder as its disk id. Its responses will not match that id, so
        // it counts for no quorum until a move has corrected the layout. The known disks alone must therefore be a
        // majority: 2 of 3.
        bool HasMajorityOfKnownDisks(ImmutableArray<Disk> owners) =>
            owners.Count(disk => disk.Id != Disk.UnknownId) > n / 2;
    }

    /// <summary>Why a member can't be given this weight; null if it can.</summary>
    public string? RejectWeight(string node, int weight)
    {
        // A placed table needs n members whose weight is above 0. Only lowering a weight to 0 can leave too few.
        if (weight > 0 || services.Tables.Placed.Count == 0 || Settings.CandidateOf(node).Weight == 0)
        {
            return null;
        }

        var others = services.Gossip.MemberNames.Count(other =>
            other != node && Settings.CandidateOf(other).Weight > 0
        );
        return services.Tables.Placed.FirstOrDefault(table => table.Definition.Leaderless!.N > others) is { } table
            ? $"{table.Name} has n = {table.Definition.Leaderless!.N}, and only {others} other members have a weight "
                + "above 0: add a member or lower n first"
            : null;
    }

    /// <summary>
    /// Gives a member a zone or a weight; null keeps the current one. A member that is being removed has
    /// <c>IsLeaving</c> set, and the weight 0. Setting a weight cancels that removal.
    /// </summary>
    /// <returns>The outcome of the proposal; null when nothing had to change.</returns>
    public Task<Proposal?> SetAsync(string node, string? zone, int? weight, CancellationToken stop)
    {
        return services.Layouts.Rows.ChangeSettingsAsync(
            settings => settings.With(node, Changed(settings.Of(node))),
            stop
        );

        MemberPlacement Changed(MemberPlacement member) =>
            member with
            {
                Zone = zone ?? member.Zone,
                Weight = weight ?? member.Weight,
                IsLeaving = weight is null && member.IsLeaving,
            };
    }

    /// <summary>Pauses or resumes the start of new moves.</summary>
    /// <remarks>
    /// After a recovery, which starts a new epoch, moves also wait for an operator, so that the other disks have time
    /// to join. Resuming ends that wait by storing the current epoch in <c>ResumedIn</c>.
    /// </remarks>
    /// <returns>The outcome of the proposal; null when nothing had to change.</returns>
    public Task<Proposal?> PauseAsync(bool isPaused, CancellationToken stop)
    {
        if (!isPaused)
        {
            // The operator may have freed space, so the disks that were found full get moves again.
            diskMonitor.MoveLimits.Reset();
        }

        return services.Layouts.Rows.ChangeSettingsAsync(
            settings =>
                settings with
                {
                    IsPaused = isPaused,
                    ResumedIn = isPaused ? settings.ResumedIn : services.Options.Epoch,
                },
            stop
        );
    }
}
