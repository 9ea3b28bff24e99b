using System.Collections.Concurrent;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Holds a change of the members back until the replicas of tables without a leader are ready for it. It decides
/// whether the member must hand its rows over, or counts as dead and takes them along.
/// </summary>
internal sealed class ReplicaGate(MembershipRules rules, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>A removal for which nobody has asked for so long is given up.</summary>
    private static readonly TimeSpan _abandonedAfter = TimeSpan.FromMinutes(1);

    /// <summary>The members that responded while their removal waited, and when it was last asked for.</summary>
    private readonly ConcurrentDictionary<string, long> _leaving = new(StringComparer.Ordinal);

    /// <summary>The replicas; null while this node serves none.</summary>
    public ICopyDuties? Duties { get; set; }

    /// <summary>Waits a few seconds at most.</summary>
    /// <param name="change">What is asked for.</param>
    /// <param name="next">The configuration that comes of it.</param>
    /// <param name="view">What the leader knows at the moment.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Why the change can't be made now; null when it can.</returns>
    public async ValueTask<MembershipAnswer.Refused?> AwaitAsync(
        MemberChange change, ClusterConfiguration next, Func<MembershipView> view, CancellationToken cancellation)
    {
        var changesVoters = next.Voters.Count() != view().Current.Voters.Count();
        if (Duties is not { } duties || !(changesVoters || change is MemberChange.Remove))
        {
            return null;
        }

        var begun = time.GetTimestamp();
        var isDead = IsDead(duties, change, view());
        var wait = await PrepareAsync(duties, change, changesVoters, !isDead, cancellation).ConfigureAwait(false);
        if (wait is not null && !isDead && !IsLeaving(duties, change))
        {
            await AwaitResponseOrDeathAsync(change.Id, view, cancellation).ConfigureAwait(false);
            isDead = IsDead(duties, change, view());
            if (isDead)
            {
                wait = await PrepareAsync(duties, change, changesVoters, isAlive: false, cancellation)
                    .ConfigureAwait(false);
            }
        }

        if (wait is null)
        {
            _leaving.TryRemove(change.Id, out _);
            return null;
        }

        var now = view();
        var responds = rules.Responds(now, change.Id);
        if (change is MemberChange.Remove
            && (IsLeaving(duties, change) || (responds && now.HealthOf(change.Id).LastContact < time.GetElapsedTime(begun))))
        {
            _leaving[change.Id] = time.GetTimestamp();
        }

        return new MembershipAnswer.Refused(
            wait.IsFinal ? MembershipRefusal.WouldLoseQuorum : MembershipRefusal.ChangeInProgress,
            isDead || responds || wait.IsFinal ? wait.Why : DescribeSilence(duties, change));
    }

    private static async ValueTask<RemovalWait?> PrepareAsync(
        ICopyDuties duties, MemberChange change, bool changesVoters, bool isAlive, CancellationToken cancellation)
    {
        if (change is MemberChange.Remove
            && await duties.PrepareLeavingAsync(change.Id, isAlive, cancellation).ConfigureAwait(false) is { } wait)
        {
            return wait;
        }

        string? why = null;
        if (changesVoters)
        {
            why = await duties.PrepareVoteChangeAsync(change.Id, isAlive, cancellation).ConfigureAwait(false);
        }
        else if (isAlive)
        {
            why = await duties.PrepareRemovalAsync(change.Id, cancellation).ConfigureAwait(false);
        }

        return why is null ? null : new RemovalWait(why, IsFinal: false);
    }

    /// <summary>A removal that began with a living member turns into that of a dead one only on request.</summary>
    private bool IsDead(ICopyDuties duties, MemberChange change, MembershipView view) =>
        change is MemberChange.Remove { IsDead: true }
            ? !rules.Responds(view, change.Id)
            : !IsLeaving(duties, change) && rules.UntilDead(view, change.Id) <= TimeSpan.Zero;

    private bool IsLeaving(ICopyDuties duties, MemberChange change) => change is MemberChange.Remove
        && (duties.IsLeaving(change.Id)
            || (_leaving.TryGetValue(change.Id, out var askedAt) && time.GetElapsedTime(askedAt) < _abandonedAfter));

    private async Task AwaitResponseOrDeathAsync(string id, Func<MembershipView> view, CancellationToken cancellation)
    {
        while (view() is var now && !rules.Responds(now, id) && rules.UntilDead(now, id) > TimeSpan.Zero
            && !cancellation.IsCancellationRequested)
        {
            await Task.Delay(_pause, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private string DescribeSilence(ICopyDuties duties, MemberChange change) => IsLeaving(duties, change)
        ? $"{change.Id} was handing its rows over, and does not answer now: start it again. If it is lost for good, "
            + $"run 'raftctl member remove {change.Id} --dead', which gives up the rows that only it has"
        : $"{change.Id} does not answer, and has not been silent long enough to count as dead, so ask again";
}
