using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>What a member reports about its disk: <c>id:u64, weight:i32, low:u8, zone</c>.</summary>
/// <param name="Id">The id of its replica.</param>
/// <param name="Weight">The weight that it was started with.</param>
/// <param name="IsLow">Whether the disk is below its reserve.</param>
/// <param name="Zone">The zone that it was started with.</param>
internal sealed record DiskReply(ulong Id, int Weight, bool IsLow, string Zone)
{
    /// <summary>Reads a response.</summary>
    public static DiskReply Of(CopyAnswer answer) => new(
        BitConverter.ToUInt64(answer.Record.Span),
        BitConverter.ToInt32(answer.Record.Span[8..]),
        answer.Record.Span[12] == 1,
        Encoding.UTF8.GetString(answer.Record.Span[13..]));

    /// <summary>Writes the response.</summary>
    public CopyAnswer ToAnswer() => CopyAnswer.Tell((byte[])
    [
        .. BitConverter.GetBytes(Id), .. BitConverter.GetBytes(Weight), IsLow ? (byte)1 : (byte)0,
        .. Encoding.UTF8.GetBytes(Zone),
    ]);
}

/// <summary>A member that can't accept rows now, and why.</summary>
internal sealed record Obstacle(string Node, string Why);

/// <summary>
/// Polls the members for the state of their disks, mostly on the leader, and remembers which respond. Partition
/// placement is planned from this. Thread-safe.
/// </summary>
internal sealed class DiskSurvey(CopyParts parts, CopyServer server)
{
    /// <summary>A member that takes longer to respond is reported as silent.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _every = TimeSpan.FromMilliseconds(400);

    /// <summary>
    /// A response is stale after this long, because this node may not have been the leader in between.
    /// </summary>
    private static readonly TimeSpan _stale = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Member> _members = new(StringComparer.Ordinal);

    /// <summary>How many partitions each disk may fetch at a time.</summary>
    public MoveAllowances Allowances { get; } = new(parts.Time);

    /// <summary>Polls the members that were not polled a moment ago.</summary>
    /// <param name="isUrgent">Whether to poll those too.</param>
    /// <returns>Completes when all have responded or failed.</returns>
    public Task RefreshAsync(bool isUrgent = false)
    {
        lock (_gate)
        {
            var all = parts.Gossip.Members;
            foreach (var gone in _members.Keys.Except(all).ToList())
            {
                _members.Remove(gone);
            }

            foreach (var node in all)
            {
                if (!_members.TryGetValue(node, out var member) || Age(member.AskedAt) > _stale)
                {
                    _members[node] = member = new Member { HeardAt = parts.Time.GetTimestamp() };
                }

                if (member.Asking.IsCompleted && (isUrgent || member.AskedAt == 0 || Age(member.AskedAt) >= _every))
                {
                    member.AskedAt = parts.Time.GetTimestamp();
                    member.Asking = BackgroundTasks.QueueJobAsync("disk survey", () => AskAsync(node, member));
                }
            }

            return Task.WhenAll(_members.Values.Select(member => member.Asking));
        }
    }

    /// <summary>A member's last response; null if its last poll failed or is stale.</summary>
    public DiskReply? Of(string node)
    {
        lock (_gate)
        {
            return _members.GetValueOrDefault(node) is { } member && Age(member.HeardAt) < _stale ? member.Reply : null;
        }
    }

    /// <summary>Whether a disk has responded.</summary>
    public bool Answers(Disk disk) => Of(disk.Node)?.Id == disk.Id;

    /// <summary>The time since a member last responded.</summary>
    public TimeSpan SilenceOf(string node)
    {
        lock (_gate)
        {
            return _members.TryGetValue(node, out var member) ? Age(member.HeardAt) : TimeSpan.Zero;
        }
    }

    /// <summary>The members that did not respond lately, or whose disks are low.</summary>
    public List<Obstacle> Obstacles()
    {
        var found = new List<Obstacle>();
        lock (_gate)
        {
            foreach (var (node, member) in _members.Where(one => Age(one.Value.AskedAt) < _stale))
            {
                if (member.HasFailed || (!member.Asking.IsCompleted && Age(member.AskedAt) >= ResponseTimeout))
                {
                    found.Add(new Obstacle(node, $"{node} does not respond: start it, or remove it"));
                }
                else if (member.Reply is { IsLow: true })
                {
                    found.Add(new Obstacle(node, $"the disk of {node} is low, so it accepts no rows: give it more space"));
                }
            }
        }

        return [.. found.OrderBy(obstacle => obstacle.Node, StringComparer.Ordinal)];
    }

    /// <summary>
    /// Updates placement settings with the current members. The zone and weight that a member reports apply only until
    /// the settings have their own.
    /// </summary>
    public PlacementSettings Update(PlacementSettings settings)
    {
        var all = parts.Gossip.Members;
        if (!AwaitsMembers(settings))
        {
            settings = settings with { Members = settings.Members.RemoveRange(settings.Members.Keys.Except(all)) };
        }

        var notesFull = parts.Layouts.Rows.StateVersion >= MemberPlace.FirstWithFull;
        foreach (var node in all)
        {
            if (Of(node) is { } told)
            {
                // A member that was leaving and has another disk was removed and added again.
                var before = settings.Of(node);
                before = before.IsLeaving && before.Disk != told.Id && before.Disk != 0 ? new MemberPlace() : before;
                settings = settings.With(
                    node,
                    before with
                    {
                        Disk = told.Id,
                        Zone = before.Zone ?? told.Zone,
                        Weight = before.Weight ?? told.Weight,
                        IsFull = notesFull && Allowances.IsFull(new Disk(node, told.Id)),
                    });
            }
        }

        return settings;
    }

    /// <summary>The members as input for a plan. Those that respond and have free space accept partitions.</summary>
    public List<Candidate> Candidates(PlacementSettings settings) =>
    [
        .. parts.Gossip.Members.Select(settings.CandidateOf)
            .Select(member => member with { Takes = Takes(member.Disk) }),
    ];

    private bool Takes(Disk disk) => Of(disk.Node) is { IsLow: false } && Answers(disk) && !Allowances.IsFull(disk);

    /// <summary>
    /// Whether absent members must stay in the settings: after a recovery they rejoin, and must keep their zones and
    /// weights.
    /// </summary>
    private bool AwaitsMembers(PlacementSettings settings) => settings.ResumedIn < parts.Options.Epoch
        && parts.Tables.Placed.Any(
            table => parts.Layouts.Of(table.Created) is { } layout && settings.Holds(layout, parts.Options.Epoch));

    private TimeSpan Age(long timestamp) => parts.Time.GetElapsedTime(timestamp);

    private async Task AskAsync(string node, Member member)
    {
        // One request per table brings back its newest layout: after a recovery, a disk may be ahead of the log.
        var requests = parts.Tables.Placed.Select(table => CopyKey.Partition(table.Created, 0)).DefaultIfEmpty()
            .Select(partition => CopyRequest.About(CopyQuestion.Disk, partition));
        try
        {
            var answers = await server.AskAsync(node, requests, CancellationToken.None, PeerChannel.CopyReads)
                .ConfigureAwait(false);
            lock (_gate)
            {
                member.Reply = answers is null ? null : DiskReply.Of(answers[0]);
                member.HasFailed = answers is null;
                member.HeardAt = answers is null ? member.HeardAt : parts.Time.GetTimestamp();
            }
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping.
        }
    }

    private sealed class Member
    {
        public Task Asking { get; set; } = Task.CompletedTask;

        public long AskedAt { get; set; }

        public long HeardAt { get; set; }

        public DiskReply? Reply { get; set; }

        public bool HasFailed { get; set; }
    }
}
