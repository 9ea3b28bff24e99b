using System.Collections.Immutable;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Places a new table, and changes the settings from which <see cref="PartitionMover"/> plans moves: the members' zones
/// and weights (their relative shares of the partitions), and the pause.
/// </content>
internal sealed partial class Placement
{
    /// <summary>How long a new table waits for the responses of all members.</summary>
    private static readonly TimeSpan _timeoutForAll = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Polls the members for their disks, before <see cref="FirstLayout"/>. It waits only briefly for a silent one.
    /// </summary>
    public async Task PollMembersAsync(TimeSpan timeout, CancellationToken stop) =>
        await disks
            .RefreshAsync(isUrgent: true)
            .WaitAsync(timeout < _timeoutForAll ? timeout : _timeoutForAll, services.Time, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Places a new table, with <paramref name="n"/> owners for each partition, on the members that respond and have
    /// free space. If those are too few, it uses the others too.
    /// </summary>
    /// <returns>Null when some partition would have no majority of known disks.</returns>
    public TableLayout? FirstLayout(int n, int partitions, string table)
    {
        // The stored settings, brought up to date with the disks, zones and weights that the members have reported.
        var members = disks.Candidates(disks.Update(Settings));
        // Every partition starts without owners.
        var plan = new Planner(members, n, table).Plan(Enumerable.Repeat(ImmutableArray<Disk>.Empty, partitions));
        if (Array.Exists(plan, owners => owners.Length < n))
        {
            plan = new Planner(members.Select(member => member with { AcceptsPartitions = true }), n, table).Plan(plan);
        }

        // Each partition needs a majority of owners whose disks are known. A member that has never responded has the
        // disk id 0.
        return Array.TrueForAll(plan, owners => owners.Count(disk => disk.Id != 0) > n / 2)
            ? TableLayout.First(services.Options.Epoch, plan)
            : null;
    }

    /// <summary>Why a member can't be given this weight; null if it can.</summary>
    public string? RejectWeight(string node, int weight)
    {
        // Only taking a member's weight away can leave a table with too few members.
        if (weight > 0 || services.Tables.Placed.Count == 0 || Settings.CandidateOf(node).Weight == 0)
        {
            return null;
        }

        var others = services.Gossip.Members.Count(other => other != node && Settings.CandidateOf(other).Weight > 0);
        return services.Tables.Placed.FirstOrDefault(table => table.Definition.Leaderless!.N > others) is { } table
            ? $"{table.Name} has n = {table.Definition.Leaderless!.N}, and only {others} other members have a "
                + "weight: add a member or lower n first"
            : null;
    }

    /// <summary>
    /// Gives a member a zone or a weight; null keeps the current one. Setting a weight also cancels the member's
    /// pending removal.
    /// </summary>
    /// <inheritdoc cref="PlacementRows.ChangeSettingsAsync"/>
    public Task<Proposal?> SetAsync(string node, string? zone, int? weight, CancellationToken stop) =>
        services.Layouts.Rows.ChangeSettingsAsync(
            settings =>
                settings.With(
                    node,
                    settings.Of(node) with
                    {
                        Zone = zone ?? settings.Of(node).Zone,
                        Weight = weight ?? settings.Of(node).Weight,
                        IsLeaving = weight is null && settings.Of(node).IsLeaving,
                    }
                ),
            stop
        );

    /// <summary>
    /// Pauses or resumes the start of new moves. After a recovery, moves wait until an operator resumes them in the new
    /// epoch, which <c>ResumedIn</c> records. Resuming also retries the disks that were full.
    /// </summary>
    /// <inheritdoc cref="PlacementRows.ChangeSettingsAsync"/>
    public Task<Proposal?> PauseAsync(bool isPaused, CancellationToken stop)
    {
        if (!isPaused)
        {
            disks.MoveLimits.Reset();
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
