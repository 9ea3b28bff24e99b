using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>A member that can't accept rows now, and why.</summary>
internal sealed record Obstacle(string Node, string Why);

/// <summary>
/// Polls the members for the state of their disks, mostly on the leader, and remembers which respond. The leader
/// decides from this which members store which partitions of the placed tables. A member reports its disk's id, whether
/// that is low on space, its zone, and its weight (its relative share of the partitions). The monitor has no timer:
/// <c>PartitionMover</c> calls <see cref="RefreshAsync"/> in each round, and so do the operators' commands that need
/// fresh responses. Thread-safe.
/// </summary>
internal sealed class DiskMonitor(LeaderlessServices services, ReplicaServer server)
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
                // A member counts as silent by the time since RespondedAt. If this node has not been polling it, as
                // when it has just become the leader, start that time now. Otherwise every member would seem silent at
                // once.
                if (!_members.TryGetValue(node, out var member) || Age(member.PolledAt) > _staleAfter)
                {
                    _members[node] = member = new PollState { RespondedAt = services.Time.GetTimestamp() };
                }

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
                        new Obstacle(node, $"the disk of {node} is low, so it accepts no rows: give it more space")
                    );
                }
            }
        }

        return [.. found.OrderBy(obstacle => obstacle.Node, StringComparer.Ordinal)];
    }

    /// <summary>
    /// Returns a copy of the placement settings with what the members have reported, and writes nothing. A reported
    /// zone or weight is only the initial value, so it never replaces one that an operator has set since.
    /// </summary>
    public PlacementSettings WithReports(PlacementSettings settings)
    {
        var all = services.Gossip.MemberNames;
        var former = settings.Members.Keys.Except(all).ToList();
        if (former.Count > 0 && !AwaitsMembersAfterRecovery(settings))
        {
            settings = settings with { Members = settings.Members.RemoveRange(former) };
        }

        var storesIsFull = AllMembersKnowFullFlag();
        foreach (var node in all)
        {
            if (LastReplyOf(node) is { } reported)
            {
                settings = settings.With(node, Combine(node, settings.Of(node), reported, storesIsFull));
            }
        }

        return settings;
    }

    private MemberPlacement Combine(string node, MemberPlacement stored, DiskReply reported, bool storesIsFull)
    {
        var before = HasRejoined(stored, reported) ? new MemberPlacement() : stored;
        return before with
        {
            Disk = reported.Id,
            Zone = before.Zone ?? reported.Zone,
            Weight = before.Weight ?? reported.Weight,
            IsFull = storesIsFull && MoveLimits.IsFull(new Disk(node, reported.Id)),
        };
    }

    /// <summary>Older releases don't know <c>IsFull</c>, so it is stored only once all members are upgraded.</summary>
    private bool AllMembersKnowFullFlag() => Writable.At(services.Layouts.Rows.StateVersion).FullDisks;

    /// <summary>
    /// Whether a member was removed and has joined again under the same name. Its removal set <c>IsLeaving</c> and the
    /// weight 0, which must not apply to the new member. The sign is that it now reports another disk. Its first report
    /// of a disk is no such sign.
    /// </summary>
    private static bool HasRejoined(MemberPlacement stored, DiskReply reported) =>
        stored.IsLeaving && stored.Disk != reported.Id && stored.Disk != Disk.UnknownId;

    /// <summary>The members as input for a plan. Those that respond and have free space accept partitions.</summary>
    public List<Candidate> Candidates(PlacementSettings settings) =>
        [
            .. services
                .Gossip.MemberNames.Select(settings.CandidateOf)
                .Select(member => member with { AcceptsPartitions = AcceptsPartitions(member.Disk) }),
        ];

    private bool AcceptsPartitions(Disk disk) =>
        LastReplyOf(disk.Node) is { IsLow: false } && IsResponding(disk) && !MoveLimits.IsFull(disk);

    /// <summary>
    /// Whether absent members must stay in the settings. A recovery starts a new epoch with only one member. The others
    /// then rejoin, and must keep their zones and weights. That lasts while a table's layout is from an earlier epoch,
    /// and no operator has resumed the moves in the current one (<c>ResumedIn</c>).
    /// </summary>
    private bool AwaitsMembersAfterRecovery(PlacementSettings settings) =>
        services.Options.Epoch > 1
        && settings.ResumedIn < services.Options.Epoch
        && services.Tables.Placed.Any(table =>
            services.Layouts.Of(table.Created) is { } layout && settings.AwaitsResume(layout, services.Options.Epoch)
        );

    private bool IsOverdue(PollState member) => !member.Poll.IsCompleted && Age(member.PolledAt) >= ResponseTimeout;

    private TimeSpan Age(long timestamp) => services.Time.GetElapsedTime(timestamp);

    /// <summary>Polls one member, and stores its reply or the failure.</summary>
    /// <remarks>
    /// A poll also collects layouts (the lists of each partition's owners), because after a recovery a member may have
    /// a newer one than the log. That takes no code here: any request that names a placed table makes the receiver
    /// return its layout if that is newer, and <see cref="LayoutCache"/> keeps it.
    /// </remarks>
    private async Task PollAsync(string node, PollState member)
    {
        try
        {
            // The tables take turns, so that a poll costs the same however many there are.
            var tables = services.Tables.Placed;
            IReadOnlyList<Table> nextTable = tables.Count == 0 ? [] : [tables[(int)(member.Polls++ % tables.Count)]];
            var reply = await RequestDiskAsync(node, nextTable);
            if (reply is not null && tables.Count > 1 && MayHaveNewerLayouts(member, reply))
            {
                // Collect all layouts before the disk counts as responding.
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

    /// <summary>Whether the disk is new or back after a failed poll, or a recovery still awaits its members.</summary>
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
