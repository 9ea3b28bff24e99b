using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>Holds back an entry of a new format until all members can apply it.</summary>
internal sealed class StateVersionGate(
    ConsensusOptions options,
    IRaftLog log,
    CommitProgress progress,
    ConfigurationStore configurations,
    TimeProvider time)
{
    private readonly AsyncLock _raising = new();

    /// <summary>Changes the configuration. It is set later, because that needs the proposer, which needs this gate.</summary>
    public Func<MemberChange, CancellationToken, ValueTask<MembershipAnswer>> Change { private get; set; } =
        static (_, _) => new(new MembershipAnswer.NotLeader());

    /// <inheritdoc cref="IProposer.AllowAsync"/>
    /// <remarks>
    /// The first who needs one has the state version raised, and others wait for that. So a cluster that needs nothing new can go
    /// back to the version before.
    /// </remarks>
    public async ValueTask<Proposal?> AllowAsync(int version, CancellationToken cancellation)
    {
        try
        {
            while (true)
            {
                var newest = configurations.Newest(log);
                if (options.StateVersionOf(newest.Configuration) is var may && version <= may)
                {
                    return null;
                }

                MembershipAnswer answer;
                using (await _raising.TakeAsync(cancellation).ConfigureAwait(false))
                {
                    answer = await Change(new MemberChange.Raise(version), cancellation).ConfigureAwait(false);
                }

                switch (answer)
                {
                    case MembershipAnswer.Done:
                        break;
                    case MembershipAnswer.Refused { Reason: MembershipRefusal.ChangeInProgress }:
                        // One that is not in the log yet can't be waited for by its index.
                        await progress.Applied.WaitAsync(newest.Index, cancellation).ConfigureAwait(false);
                        await Task.Delay(options.HeartbeatInterval / 4, time, cancellation).ConfigureAwait(false);
                        break;
                    case MembershipAnswer.Refused:
                        return new Proposal.TooNew(version, may);
                    default:
                        return new Proposal.NotLeader();
                }
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return new Proposal.NotLeader(); // Nothing was proposed.
        }
    }
}
