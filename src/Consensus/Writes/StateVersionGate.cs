using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Delays an entry of a new format until all members can apply it, by raising the cluster's state version (the newest
/// format that may be proposed) first. It also gives a new cluster the newest version that all its members support, and
/// with it the origin: a random number that distinguishes the cluster's history from others.
/// </summary>
/// <remarks>
/// A node that starts with an empty log can't tell whether the cluster is new (<see cref="MayBeNew"/>), until it leads
/// and finds no write. It then sets the version, if all members have reported theirs. If not, the log records the
/// cluster as undecided (<see cref="IsUndecided"/>), and a leader sets the version once they have.
/// </remarks>
internal sealed class StateVersionGate(
    ConsensusOptions options,
    IRaftLog log,
    CommitProgress progress,
    ConfigurationStore configurations,
    Func<bool> leads,
    Func<long> revision,
    TimeProvider time
)
{
    private readonly AsyncLock _raising = new();

    // Only "may", because a node that has lost its disk has an empty log too. It is false from the start if new
    // clusters are not to raise their version (BeginsWithNewest), or there is no newer one than the first.
    private volatile bool _mayBeNew =
        options.BeginsWithNewest && options.StateVersion > options.FirstStateVersion && log.LastIndex == 0;

    // Set before this node's first write is allowed. From then on, a raise no longer reports that it precedes all
    // writes.
    private volatile bool _hasAllowedWrite;

    /// <summary>The newest entry format that may be proposed.</summary>
    public int Current => options.StateVersionOf(configurations.Newest(log).Configuration);

    /// <summary>
    /// Whether this node, once it leads, must call <see cref="InitializeAsync"/> before its first write.
    /// </summary>
    public bool MayBeNew => _mayBeNew;

    /// <summary>Whether a write of any format must pass <see cref="AllowAsync"/>.</summary>
    public bool ChecksEveryWrite => _mayBeNew || !_hasAllowedWrite;

    /// <summary>Whether the cluster is new, and waits for a member to state its version.</summary>
    public bool IsUndecided =>
        options.BeginsWithNewest
        && configurations.Newest(log).Configuration.StateVersion == ClusterConfiguration.Undecided;

    /// <summary>
    /// Changes the configuration. It is set later, because that needs the proposer, which needs this gate.
    /// </summary>
    public Func<MemberChange, CancellationToken, ValueTask<MembershipResponse>> Change { private get; set; } =
        static (_, _) => new(new MembershipResponse.NotLeader());

    /// <summary>
    /// Gives a new cluster its state version. If a member has not reported its own yet, the log records that the
    /// cluster is new, so that any later leader can finish this.
    /// </summary>
    /// <returns>False when this node does not lead, or the time is up.</returns>
    public async ValueTask<bool> InitializeAsync(CancellationToken cancellation)
    {
        try
        {
            using var permit = await _raising.AcquireAsync(cancellation).ConfigureAwait(false);
            if (_mayBeNew)
            {
                // Only a leader that has committed an entry of its own knows all that was written.
                if (!leads())
                {
                    return false;
                }

                await progress.Applied.WaitAsync(progress.Committed, cancellation).ConfigureAwait(false);

                // The cluster is new only if it has no write, and still has its initial configuration.
                _mayBeNew = revision() == 0 && configurations.Newest(log).Index == 0;
            }

            if (!_mayBeNew && !IsUndecided)
            {
                return true;
            }

            // Raising to Undecided requests the newest version that all members support (see MembershipRules).
            var raise = new MemberChange.Raise(ClusterConfiguration.Undecided)
            {
                // Stop at the version of the release that created the cluster, so that a downgrade stays possible.
                MaximumIfNew = options.BegunWith,
                PrecedesWrites = await HasNoWritesAsync(cancellation).ConfigureAwait(false),
            };
            var response = await Change(raise, cancellation).ConfigureAwait(false);
            _mayBeNew &= response is not MembershipResponse.Done;
            // A rejection leaves the version as it is, and must not hold up the writes.
            return response is MembershipResponse.Done or MembershipResponse.Rejected;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <inheritdoc cref="IProposer.AllowAsync"/>
    /// <remarks>
    /// The first caller that needs a newer version has it raised, and others wait for that. So an upgraded cluster that
    /// uses nothing new can still be rolled back.
    /// </remarks>
    public async ValueTask<Proposal?> AllowAsync(int version, CancellationToken cancellation)
    {
        try
        {
            if (ChecksEveryWrite && !await AllowFirstWriteAsync(cancellation).ConfigureAwait(false))
            {
                return new Proposal.NotLeader();
            }

            // Raise the version until it suffices. After each attempt the log is read again.
            while (true)
            {
                var newest = configurations.Newest(log);
                var allowed = options.StateVersionOf(newest.Configuration);
                if (version <= allowed)
                {
                    return null;
                }

                MembershipResponse response;
                using (await _raising.AcquireAsync(cancellation).ConfigureAwait(false))
                {
                    response = await RaiseAsync(version, cancellation).ConfigureAwait(false);
                }

                switch (response)
                {
                    case MembershipResponse.Done:
                        break;
                    case MembershipResponse.Rejected { Reason: MembershipRejection.ChangeInProgress }:
                        // A change that is not in the log yet has no index to wait for, so also pause.
                        await progress.Applied.WaitAsync(newest.Index, cancellation).ConfigureAwait(false);
                        await Task.Delay(options.HeartbeatInterval / 4, time, cancellation).ConfigureAwait(false);
                        break;
                    case MembershipResponse.Rejected:
                        return new Proposal.TooNew(version, allowed);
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

    private ValueTask<MembershipResponse> RaiseAsync(int version, CancellationToken cancellation) =>
        Change(new MemberChange.Raise(version) { MaximumIfNew = options.BegunWith }, cancellation);

    /// <summary>
    /// Runs before a node's first write, so that a new cluster gets its state version and its origin before any write.
    /// </summary>
    private async ValueTask<bool> AllowFirstWriteAsync(CancellationToken cancellation)
    {
        if (!_mayBeNew && !IsUndecided)
        {
            _hasAllowedWrite = true;
            return true;
        }

        // The cluster is undecided, which only a leader can change. The next write checks again.
        if (!_mayBeNew && !leads())
        {
            return true;
        }

        if (!await InitializeAsync(cancellation).ConfigureAwait(false))
        {
            return false;
        }

        // Wait for a raise that is in progress. It may have reported that there is no write yet, so no write may
        // overtake it.
        using var permit = await _raising.AcquireAsync(cancellation).ConfigureAwait(false);
        _hasAllowedWrite = true;
        return true;
    }

    private async ValueTask<bool> HasNoWritesAsync(CancellationToken cancellation)
    {
        if (_hasAllowedWrite || !leads())
        {
            return false;
        }

        await progress.Applied.WaitAsync(progress.Committed, cancellation).ConfigureAwait(false);
        return revision() == 0;
    }
}
