using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Delays an entry of a new format until all members can apply it, by raising the cluster's state version (the newest
/// format that may be proposed) first. It also gives a new cluster the newest version that all its members support, and
/// with it the nonce: a random number that distinguishes the cluster's history from others.
/// </summary>
/// <remarks>
/// In a running cluster, the first write of a newer format raises the version (<see cref="AllowAsync"/>). A new cluster
/// gets its version in these steps (<see cref="InitializeAsync"/>):
/// <code>
/// 1. MayBeNew      The node started with an empty log. The cluster is new, or this node has lost its disk.
/// 2.               The node leads, and finds no write. So the cluster is new, and it requests a version.
/// 3. IsUndecided   If a member has not reported its version yet, the log records that. Writes pass meanwhile.
/// 4.               Once all have reported, whoever leads then sets the version.
/// </code>
/// Session tokens may include the nonce only if it is in the log before every write. So a node's first write waits for
/// these steps (<see cref="AllowFirstWriteAsync"/>), and the request for a version says whether any write has passed.
/// <c>leads</c> says whether this node leads and has committed in its term. <c>revision</c> is the last applied one,
/// and so 0 before the first write.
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
    // Held while the version is being set or raised.
    private readonly AsyncLock _raising = new();

    // It starts as true if the log is empty, and the options let a new cluster raise its version (BeginsWithNewest)
    // beyond the one that every node can apply (FirstStateVersion).
    private volatile bool _mayBeNew =
        options.BeginsWithNewest && options.StateVersion > options.FirstStateVersion && log.LastIndex == 0;

    // Set before this node lets its first write pass. From then on, the cluster may have a write that is not applied
    // yet, so a revision of 0 no longer proves that there is none.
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

    /// <summary>Whether <see cref="InitializeAsync"/> may have something to do.</summary>
    public bool NeedsInitialVersion => _mayBeNew || IsUndecided;

    /// <summary>
    /// Changes the configuration. It is set later, because that needs the proposer, which needs this gate.
    /// </summary>
    public Func<MemberChange, CancellationToken, ValueTask<MembershipResponse>> ChangeConfiguration
    {
        private get;
        set;
    } = static (_, _) => new(new MembershipResponse.NotLeader());

    /// <summary>
    /// Gives a new cluster its state version. If a member has not reported its own yet, the log records that the
    /// cluster is new, so that any later leader can finish this.
    /// </summary>
    /// <returns>False when this node does not lead, or the time is up.</returns>
    public async ValueTask<bool> InitializeAsync(CancellationToken cancellation)
    {
        try
        {
            using var permit = await _raising.AcquireAsync(cancellation);
            if (_mayBeNew)
            {
                // Only a leader that has committed an entry of its own knows all that was written.
                if (!leads())
                {
                    return false;
                }

                if (revision() == 0)
                {
                    await progress.Applied.WaitAsync(progress.Committed, cancellation);
                }

                // The cluster is new only if it has no write, and still has its initial configuration.
                _mayBeNew = revision() == 0 && configurations.Newest(log).Index == 0;
            }

            if (!NeedsInitialVersion)
            {
                return true;
            }

            // Raising to Undecided requests the newest version that all members support (see MembershipRules).
            var raise = new MemberChange.Raise(ClusterConfiguration.Undecided)
            {
                // Stop at the version of the release that created the cluster, so that a downgrade stays possible.
                MaximumIfNew = options.BegunWith,
                // Session tokens may include the nonce only if it is in the log before every write.
                PrecedesWrites = await HasNoWritesAsync(cancellation),
            };
            var response = await ChangeConfiguration(raise, cancellation);
            if (response is MembershipResponse.Done)
            {
                _mayBeNew = false;
            }

            // A rejection leaves the version as it is, and must not hold up the writes.
            return response is MembershipResponse.Done or MembershipResponse.Rejected;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Ensures that entries of a format may be proposed, and raises the state version if necessary.</summary>
    /// <returns>The rejection; null when they may be proposed.</returns>
    /// <remarks>
    /// The first caller that needs a newer version has it raised, and others wait for that. So an upgraded cluster that
    /// uses nothing new can still be rolled back.
    /// </remarks>
    public async ValueTask<Proposal?> AllowAsync(int version, CancellationToken cancellation)
    {
        try
        {
            if (ChecksEveryWrite && !await AllowFirstWriteAsync(cancellation))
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
                using (await _raising.AcquireAsync(cancellation))
                {
                    response = await RaiseAsync(version, cancellation);
                }

                switch (response)
                {
                    case MembershipResponse.Done:
                        break;
                    case MembershipResponse.Rejected { Reason: MembershipRejection.ChangeInProgress }:
                        // Wait for the other change, and retry. It may not be in the log yet, so also pause.
                        await progress.Applied.WaitAsync(newest.Index, cancellation);
                        await Task.Delay(options.HeartbeatInterval / 4, time, cancellation);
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
        ChangeConfiguration(new MemberChange.Raise(version) { MaximumIfNew = options.BegunWith }, cancellation);

    /// <summary>
    /// Runs before a node's first write, so that a new cluster gets its state version and its nonce before any write.
    /// </summary>
    /// <returns>False when this node does not lead, or the time is up.</returns>
    private async ValueTask<bool> AllowFirstWriteAsync(CancellationToken cancellation)
    {
        if (!NeedsInitialVersion)
        {
            _hasAllowedWrite = true;
            return true;
        }

        // Only a leader can give an undecided cluster its version. The next write checks again.
        var isUndecidedFollower = !_mayBeNew && !leads();
        if (isUndecidedFollower)
        {
            return true;
        }

        if (!await InitializeAsync(cancellation))
        {
            return false;
        }

        // Another caller's InitializeAsync may be running, and may already have set PrecedesWrites. This write must not
        // reach the log before that request, so wait for its lock.
        using var permit = await _raising.AcquireAsync(cancellation);
        _hasAllowedWrite = true;
        return true;
    }

    /// <summary>Whether the cluster certainly has no write yet, neither applied nor on its way into the log.</summary>
    private async ValueTask<bool> HasNoWritesAsync(CancellationToken cancellation)
    {
        if (_hasAllowedWrite || !leads())
        {
            return false;
        }

        await progress.Applied.WaitAsync(progress.Committed, cancellation);
        return revision() == 0;
    }
}
