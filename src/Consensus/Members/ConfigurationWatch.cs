using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Follows the configurations in the log: tells the Raft library which members vote, and detects when this node is
/// removed.
/// </summary>
internal sealed class ConfigurationWatch(
    ConsensusOptions options,
    IRaftLog log,
    ConfigurationStore configurations,
    CallerMembership callers,
    RaftNode raft,
    Rebuild rebuild,
    Action<int, string> stop
)
{
    private readonly TaskCompletionSource<string> _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The configuration that the library has; null during a change, so that a failed change is tried again.
    private ClusterConfiguration? _adopted;
    private long _leaderCommit;

    /// <summary>Completes, with the reason, when this node is certain that it was removed.</summary>
    public Task<string> Removed => _removed.Task;

    /// <summary>Makes the members those of the log's newest configuration.</summary>
    public Task AdoptNewestAsync()
    {
        // This runs after each request of a leader, and there is rarely anything to do.
        var newest = configurations.Newest(log).Configuration;
        return ReferenceEquals(Volatile.Read(ref _adopted), newest) ? Task.CompletedTask : AdoptAsync(newest);
    }

    // Gives a configuration to the Raft library; null means the log's newest. Ends the process if its state version is
    // too new for this node.
    public async Task AdoptAsync(ClusterConfiguration? configuration)
    {
        configuration ??= configurations.Newest(log).Configuration;
        Volatile.Write(ref _adopted, null);
        if (configuration.StateVersion > options.StateVersion)
        {
            stop(
                ExitCode.DataFolder,
                ExclusionMessages.TooNew(options.Self.Id, configuration.StateVersion, options.StateVersion)
            );
            throw new OperationCanceledException("this node is stopping");
        }

        try
        {
            // The function says whether this node may campaign, which it may not while it is being rebuilt.
            await raft.AdoptAsync(configuration, () => rebuild.IsComplete);
            Volatile.Write(ref _adopted, configuration);
        }
        catch (ObjectDisposedException)
        {
            throw new OperationCanceledException("this node is stopping");
        }
    }

    /// <summary>
    /// Called when another node reports that this one was removed, by the configuration at the log index
    /// <paramref name="index"/>.
    /// </summary>
    public void OnRemovalReported(long index, string message)
    {
        // Ignore the report if this node knows a later configuration, which may have added it again.
        if (index >= callers.NewestIndex)
        {
            _removed.TrySetResult(message);
        }
    }

    public void RecordLeaderCommit(long index) => Volatile.Write(ref _leaderCommit, index);

    /// <summary>Checks whether a configuration that is committed here has removed this node.</summary>
    /// <remarks>
    /// A node that catches up may pass an old removal, after which it was added again. So a removal counts only once
    /// this node has caught up. Until then, the members report a real removal when it calls them. A crash can take
    /// its commit index back to such a removal, but its log still has the addition.
    /// </remarks>
    public void CheckForRemoval(long commitIndex)
    {
        var committed = callers.Committed;
        if (_removed.Task.IsCompleted || committed.Configuration.Find(options.Self.Id) is not null)
        {
            return;
        }

        var leaderCommit = Volatile.Read(ref _leaderCommit);
        if (
            rebuild.Disk == DiskState.Intact
            && callers.Find(options.Self.Id) is null
            && HasCaughtUp(commitIndex, log.TermAt(commitIndex), leaderCommit, raft.Term)
        )
        {
            _removed.TrySetResult(ExclusionMessages.RemovalOf(options.Self.Id, committed));
        }
    }

    /// <summary>
    /// Whether this node has all that the cluster has committed. A leader's commit index shows that only once it is at
    /// an entry of the leader's own term: after a restart it may be as old as a snapshot.
    /// </summary>
    /// <param name="termOfCommit">The term of that entry; null when the log no longer knows it.</param>
    /// <param name="leaderCommit">The commit index that a leader has sent last.</param>
    internal static bool HasCaughtUp(long commitIndex, long? termOfCommit, long leaderCommit, long term) =>
        commitIndex >= leaderCommit && termOfCommit == term;
}
