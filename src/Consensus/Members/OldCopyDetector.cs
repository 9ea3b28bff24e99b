using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Makes a node exit whose directory is a copy from a time when it was the only voter. Such a node leads without an
/// election, so no vote can stop it. But no change is committed without the only voter, so any later list of members
/// exposes it. Both ends of a handshake check that, before this node can send an entry.
/// </summary>
internal sealed class OldCopyDetector(
    ConsensusOptions options,
    CallerMembership members,
    ForkDetector forks,
    Action<int, string> stop,
    TimeProvider time
)
{
    // A leader calls an unreachable member again with each heartbeat.
    private const int HeartbeatsToListen = 3;

    private static readonly TimeSpan _maxListening = TimeSpan.FromSeconds(1);

    private bool IsOnlyVoter => members.Current.Voters.ToList() is [var only] && only.Id == options.Self.Id;

    /// <summary>
    /// Gives a leader the time to call the only voter, whose peer port must be open, before that takes any write. The
    /// copy may know none of today's members, and so can't ask them.
    /// </summary>
    public async Task ListenAsync(CancellationToken token)
    {
        if (IsOnlyVoter && members.NewestIndex > 0)
        {
            var duration = options.HeartbeatInterval * HeartbeatsToListen;
            await Task.Delay(duration < _maxListening ? duration : _maxListening, time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Ends the process if another node's report exposes this one.</summary>
    /// <returns>The reason; null if it does not.</returns>
    /// <remarks>The list must have both nodes at their present addresses, which a cluster of clones has not.</remarks>
    public string? Check(string peer, ProcessStamp process, MembersReport? report)
    {
        var isOldCopy =
            report is not null
            && IsOnlyVoter
            && report.Index > forks.Own.Newest?.Index
            && report.Lists(options.Self)
            && report.Members.Contains(process.AddressHash);
        if (!isOldCopy)
        {
            return null;
        }

        var message = ExclusionMessages.OldCopy(options.Self.Id, peer);
        stop(ExitCode.Corrupt, message);
        return message;
    }
}
