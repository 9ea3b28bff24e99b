using System.Diagnostics;
using System.Runtime.CompilerServices;
using DotNext.Diagnostics;
using DotNext.Net.Cluster.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// The operations that fast failover needs and DotNext does not offer: forgetting the last leader contact so that a
/// vote is granted at once, clearing a silent leader, and campaigning before the timeout. They access three private
/// members of the pinned DotNext version. A missing member ends the process at its first use, and a test checks that
/// they exist.
/// </summary>
internal static class ElectionControl
{
    /// <summary>
    /// A timestamp so old that no election timeout regards it as recent. It is negative, because the clock starts at
    /// zero when the machine boots, so zero would look like recent leader contact. It is built by a cast, because the
    /// library's own arithmetic stops at zero. The value is minus the longest timeout, int.MaxValue ms, in clock ticks.
    /// </summary>
    private static readonly Timestamp _longAgo = Unsafe.BitCast<long, Timestamp>(
        -(int.MaxValue * (Stopwatch.Frequency / 1000))
    );

    /// <summary>
    /// Forgets the last leader contact, so that the next candidate is judged by its log and term alone.
    /// </summary>
    public static void ForgetLeaderContact(RaftCluster<PeerMember> node) =>
        Timestamp.VolatileWrite(ref LastLeaderContact(node), _longAgo);

    /// <summary>Clears a follower's leader, as the library does when its own timeout expires.</summary>
    public static void ForgetLeader(RaftCluster<PeerMember> node) => Private<PeerMember>.SetLeader(node, null);

    /// <summary>
    /// Makes a follower campaign now, by restarting its follower state with a timeout of zero. Calls must not overlap,
    /// and must not be made on a leader, which would step down.
    /// </summary>
    /// <remarks>
    /// The library also limits the election itself by this timeout, and may start it before this method has put the
    /// usual value back. So the code that starts an election calls <see cref="Restore"/> first.
    /// </remarks>
    /// <param name="usualTimeout">The timeout to use afterwards.</param>
    /// <param name="token">Cancels the call before anything is done.</param>
    public static async Task CampaignAsync(RaftCluster<PeerMember> node, TimeSpan usualTimeout, CancellationToken token)
    {
        // Entering and leaving standby mode, in which a node never campaigns, is what restarts the follower state.
        if (!await node.EnableStandbyModeAsync(token))
        {
            return;
        }

        Timeout(node) = 0;
        try
        {
            // Not cancelled: a node left in stand-by would never campaign again.
            await node.RevertToNormalModeAsync(CancellationToken.None);
        }
        finally
        {
            Replace(node, TimeSpan.Zero, usualTimeout);
        }
    }

    /// <summary>Gives a node a timeout again.</summary>
    public static void Restore(RaftCluster<PeerMember> node, TimeSpan timeout) =>
        Timeout(node) = (int)timeout.TotalMilliseconds;

    /// <summary>Replaces a temporary timeout, unless another thread has set a different one meanwhile.</summary>
    public static void Replace(RaftCluster<PeerMember> node, TimeSpan temporary, TimeSpan usual) =>
        Interlocked.CompareExchange(ref Timeout(node), (int)usual.TotalMilliseconds, (int)temporary.TotalMilliseconds);

    /// <summary>How long the library waits for a heartbeat before it lets this node campaign by itself.</summary>
    public static TimeSpan TimeoutOf(RaftCluster<PeerMember> node) => TimeSpan.FromMilliseconds(Timeout(node));

    /// <summary>Whether the library would reject a candidate because of recent leader contact.</summary>
    public static bool HasRecentLeaderContact(RaftCluster<PeerMember> node) =>
        LastLeaderContact(node).Elapsed < node.ElectionTimeout;

    /// <summary>How long ago the library last saw a leader's request.</summary>
    public static TimeSpan SinceLeaderContact(RaftCluster<PeerMember> node) => LastLeaderContact(node).Elapsed;

    private static ref Timestamp LastLeaderContact(RaftCluster<PeerMember> node) =>
        ref Private<PeerMember>.LastUpdated(node);

    private static ref int Timeout(RaftCluster<PeerMember> node) => ref Private<PeerMember>.ElectionTimeout(node);

    private static class Private<TMember>
        where TMember : class, IRaftClusterMember, IDisposable
    {
        [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "lastUpdated")]
        public static extern ref Timestamp LastUpdated(RaftCluster<TMember> node);

        [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "electionTimeout")]
        public static extern ref int ElectionTimeout(RaftCluster<TMember> node);

        [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "set_Leader")]
        public static extern void SetLeader(RaftCluster<TMember> node, TMember? leader);
    }
}
