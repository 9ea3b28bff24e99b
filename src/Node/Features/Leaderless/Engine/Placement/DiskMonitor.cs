using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

internal sealed record Obstacle(string Node, string Why);

/// <summary>
/// Polls the members for the state of their disks, mostly on the leader, and remembers which respond. The leader
/// decides from this which members store which partitions of the placed tables. A member reports its disk's id, whether
/// that is low on space, its zone, and its weight (its relative share of the partitions). The monitor has no timer:
/// <c>PartitionMover</c> calls <see cref="RefreshAsync"/> in each round, and so do the operators' commands that need
/// fresh responses. Thread-safe.
/// </summary>
/// <remarks>
/// A placed table is split into partitions, and its layout lists the disks that own each. A disk's id is random, and
/// changes when the member loses its rows. DiskMonitor.Settings.cs turns the responses into the planner's input.
/// </remarks>
internal sealed partial class DiskMonitor(LeaderlessServices services, ReplicaServer server)
{
    /// <summary>A member that takes longer to respond is listed in <see cref="Obstacles"/>.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(400);

    /// <summary>
    /// A response is stale after this long. Polls are far more frequent, so such a gap can mean that this node has
    /// stopped polling, because it was not the leader in between.
    /// </summary>
    private static readonly TimeSpan _staleAfter = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, PollState> _members = new(StringComparer.Ordinal);

    /// <summary>How many partitions each disk may fetch at a time, and which disks are full.</summary>
    public MoveLimits MoveLimits { get; } = new(services.Time);

    /// <summary>Polls each member, unless it was polled a moment ago.</summary>
    /// <param name="isUrgent">Whether to poll recently polled members too.</param>
    /// <returns>Completes when all have responded or failed.</returns>
    public Task RefreshAsync(bool isUrgent = false)
    {
        lock (_gate)
        {
            var all = services.Gossip.MemberNames;
            foreach (var gone in _members.Keys.Except(all).ToList())
            {
                _members.Remove(gone);
            }

            foreach (var node in all)
            {
                var member = CurrentStateOf(node);
                var isFirstPoll = member.PolledAt == 0;
                var isDue = isUrgent || isFirstPoll || Age(member.PolledAt) >= _pollInterval;
                // A member gets one poll at a time, so that the requests to a silent one don't pile up.
                if (member.Poll.IsCompleted && isDue)
                {
                    member.PolledAt = services.Time.GetTimestamp();
                    member.Poll = BackgroundTasks.QueueJobAsync("disk survey", () => PollAsync(node, member));
                }
            }

            return Task.WhenAll(_members.Values.Select(member => member.Poll));
        }
    }

    /// <summary>A member's last response; null if its last poll failed or is stale.</summary>
    public DiskReply? LastReplyOf(string node)
    {
        lock (_gate)
        {
            return _members.GetValueOrDefault(node) is { } member && Age(member.RespondedAt) < _staleAfter
                ? member.Reply
                : null;
        }
    }

    /// <summary>Whether the disk's member has responded recently, and still has that disk.</summary>
    public bool IsResponding(Disk disk) => LastReplyOf(disk.Node)?.Id == disk.Id;

    /// <summary>The time since a member last responded; zero if it has not been polled.</summary>
    public TimeSpan SilenceOf(string node)
    {
        lock (_gate)
        {
            return _members.TryGetValue(node, out var member) ? Age(member.RespondedAt) : TimeSpan.Zero;
        }
    }

    /// <summary>
    /// The members that did not respond to their last poll, or whose disks are low. Those that were not polled recently
    /// are left out, because nothing is known about them.
    /// </summary>
    public List<Obstacle> Obstacles()
    {
        var found = new List<Obstacle>();
        lock (_gate)
        {
            foreach (var (node, member) in _members.Where(entry => Age(entry.Value.PolledAt) < _staleAfter))
            {
                if (member.HasFailed || IsOverdue(member))
                {
                    found.Add(new Obstacle(node, $"{node} does not respond: start it, or remove it"));
                }
                else if (member.Reply is { IsLow: true })
                {
                    found.Add(
                        new Obstacle(node, $"{node} is low on disk space, so it accepts no rows: give it more space")
                    );
                }
            }
        }

        return [.. found.OrderBy(obstacle => obstacle.Node, StringComparer.Ordinal)];
    }

    /// <summary>
    /// Returns a member's state, which starts afresh if this node has not been polling it. Otherwise a node that has
    /// just become the leader would find that all members have been silent for a long time. Called under the lock.
    /// </summary>
    private PollState CurrentStateOf(string node)
    {
        if (!_members.TryGetValue(node, out var member) || Age(member.PolledAt) > _staleAfter)
        {
            _members[node] = member = new PollState { RespondedAt = services.Time.GetTimestamp() };
        }

        return member;
    }

    private bool IsOverdue(PollState member) => !member.Poll.IsCompleted && Age(member.PolledAt) >= ResponseTimeout;

    private TimeSpan Age(long timestamp) => services.Time.GetElapsedTime(timestamp);

    /// <summary>Polls one member, and stores its reply or the failure.</summary>
    /// <remarks>
    /// A poll also collects layouts, because after a recovery a member's disk may have a newer one than the log. No
    /// code here reads them: the response to any request that names a table brings the member's layout if that is
    /// newer, and <see cref="LayoutCache"/> adopts it. Each poll names the next table in turn, so that its cost does
    /// not grow with their number.
    /// </remarks>
    private async Task PollAsync(string node, PollState member)
    {
        try
        {
            var tables = services.Tables.Placed;
            IReadOnlyList<Table> nextTable = tables.Count == 0 ? [] : [tables[(int)(member.Polls++ % tables.Count)]];
            var reply = await RequestDiskAsync(node, nextTable);
            if (reply is not null && tables.Count > 1 && MayHaveNewerLayouts(member, reply))
            {
                // Name all tables, so that no move is planned from an old layout once this disk counts as responding.
                reply = await RequestDiskAsync(node, tables);
            }

            lock (_gate)
            {
                member.Reply = reply;
                member.HasFailed = reply is null;
                member.RespondedAt = reply is null ? member.RespondedAt : services.Time.GetTimestamp();
            }
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping.
        }
    }

    /// <summary>
    /// Whether the disk is new, or is back after a failed poll, or the members are still rejoining after a recovery.
    /// </summary>
    private bool MayHaveNewerLayouts(PollState member, DiskReply reply) =>
        reply.Id != member.Reply?.Id || AwaitsMembersAfterRecovery(services.Layouts.Settings);

    /// <summary>Asks a member for its disk's state, and for the layouts of some tables; null if that fails.</summary>
    private async Task<DiskReply?> RequestDiskAsync(string node, IReadOnlyList<Table> tables)
    {
        // Each request names one table by its first partition. Without any table, a single request names none.
        var requests = tables
            .Select(table => StorageKeys.Partition(table.Created, number: 0))
            .DefaultIfEmpty(ReplicaRequest.NoTable)
            .Select(partition => ReplicaRequest.ForTable(ReplicaRequestKind.Disk, partition));
        var responses = await server.RequestAsync(node, requests, CancellationToken.None, PeerChannel.CopyReads);
        return responses is null ? null : DiskReply.Of(responses[0]);
    }

    /// <summary>
    /// The state of the polls of one member. Times are timestamps; a <see cref="PolledAt"/> of 0 means never.
    /// </summary>
    private sealed class PollState
    {
        public Task Poll { get; set; } = Task.CompletedTask;

        public long Polls { get; set; }

        public long PolledAt { get; set; }

        public long RespondedAt { get; set; }

        public DiskReply? Reply { get; set; }

        public bool HasFailed { get; set; }
    }
}
