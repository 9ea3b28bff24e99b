using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Keeps a leader from proposing what the cluster's state version (the newest format that may be proposed) does not
/// allow. Below <see cref="EntryFormats.Floor"/> that is everything, so the leader first raises the version.
/// </summary>
/// <remarks>
/// That one entry is the whole migration of older data, so a crash can't leave half of it. It also gives a new cluster
/// its first version. <c>leads</c> says whether this node leads and has committed in its term. <c>revision</c> is the
/// last applied one, and so 0 before the first write.
/// </remarks>
internal sealed class StateVersionGate(
    ConsensusOptions options,
    IRaftLog log,
    CommitProgress progress,
    ConfigurationStore configurations,
    Func<bool> leads,
    Func<long> revision
)
{
    private readonly AsyncLock _raising = new();

    // The committed version is never lowered, so writes need not look it up once it has reached the floor.
    private volatile bool _hasReachedFloor;

    /// <summary>The format of this leader's entries: the state version at the end of its log.</summary>
    public int Current => options.StateVersionOf(configurations.Newest(log).Configuration);

    /// <summary>Whether the raise is missing, or not committed yet.</summary>
    public bool IsBelowFloor => !_hasReachedFloor && !(_hasReachedFloor = Committed >= EntryFormats.Floor);

    /// <summary>
    /// Changes the configuration. It is set later, because that needs the proposer, which needs this gate.
    /// </summary>
    public Func<MemberChange, CancellationToken, ValueTask<MembershipResponse>> ChangeConfiguration
    {
        private get;
        set;
    } = static (_, _) => new(new MembershipResponse.NotLeader());

    private int Committed => options.StateVersionOf(configurations.NewestUpTo(log, progress.Committed).Configuration);

    /// <summary>Raises the state version if it is below the floor.</summary>
    /// <returns>False when this node does not lead, or the time is up.</returns>
    public ValueTask<bool> ReachFloorAsync(CancellationToken cancellation) =>
        IsBelowFloor ? RaiseAsync(cancellation) : new(true);

    /// <summary>Waits for the floor, and checks that a transaction of a format may be proposed.</summary>
    /// <returns>The rejection; null when it may be proposed.</returns>
    public async ValueTask<Proposal?> AllowAsync(int format, CancellationToken cancellation) =>
        !await ReachFloorAsync(cancellation) ? new Proposal.NotLeader()
        : format > EntryFormats.Floor && format > Committed ? new Proposal.TooNew(format, Committed)
        : null;

    private async ValueTask<bool> RaiseAsync(CancellationToken cancellation)
    {
        try
        {
            using var permit = await _raising.AcquireAsync(cancellation);

            // Only a leader that has committed an entry of its own knows all that was written.
            if (!leads())
            {
                return false;
            }

            if (Current >= EntryFormats.Floor)
            {
                // The raise is in the log. Its caller may have stopped waiting for the commit.
                await progress.WaitForCommitAsync(configurations.Newest(log).Index, cancellation);
                return !IsBelowFloor;
            }

            await progress.Applied.WaitAsync(progress.Committed, cancellation);
            var isNew = revision() == 0 && Current <= ConsensusOptions.FirstVersion;
            var raise = new MemberChange.Raise(EntryFormats.Floor) { IsFirst = isNew };
            return await ChangeConfiguration(raise, cancellation) is MembershipResponse.Done;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return false;
        }
    }
}
