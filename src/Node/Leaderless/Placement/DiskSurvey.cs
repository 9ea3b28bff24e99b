using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>What a member says of its disk: <c>id:u64, weight:i32, low:u8, zone</c>.</summary>
/// <param name="Id">The id of its copy.</param>
/// <param name="Weight">The weight that it was started with.</param>
/// <param name="IsLow">Whether the disk is below its reserve.</param>
/// <param name="Zone">The zone that it was started with.</param>
internal sealed record DiskReply(ulong Id, int Weight, bool IsLow, string Zone)
{
    /// <summary>Reads an answer.</summary>
    public static DiskReply Of(CopyAnswer answer) => new(
        BitConverter.ToUInt64(answer.Record.Span),
        BitConverter.ToInt32(answer.Record.Span[8..]),
        answer.Record.Span[12] == 1,
        Encoding.UTF8.GetString(answer.Record.Span[13..]));

    /// <summary>Writes the answer.</summary>
    public CopyAnswer ToAnswer() => CopyAnswer.Tell((byte[])
    [
        .. BitConverter.GetBytes(Id), .. BitConverter.GetBytes(Weight), IsLow ? (byte)1 : (byte)0,
        .. Encoding.UTF8.GetBytes(Zone),
    ]);
}

/// <summary>A member that takes no rows now, and why.</summary>
internal sealed record Obstacle(string Node, string Why);

/// <summary>Asks the members for their disks, mostly on the leader, and remembers who answers. For any thread.</summary>
internal sealed class DiskSurvey(CopyParts parts, CopyServer server)
{
    /// <summary>A member that takes longer to respond is reported as silent.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _every = TimeSpan.FromMilliseconds(400);

    /// <summary>An answer says nothing after so long: this node may not have led in between.</summary>
    private static readonly TimeSpan _stale = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Member> _members = new(StringComparer.Ordinal);

    /// <summary>How many partitions each disk may fetch at a time.</summary>
    public MoveAllowances Allowances { get; } = new(parts.Time);

    /// <summary>Asks those members that were not asked a moment ago.</summary>
    /// <param name="isUrgent">Whether to ask them too.</param>
    /// <returns>Completes when all have answered or failed.</returns>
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

    /// <summary>A member's last answer; null when it has failed to give one.</summary>
    public DiskReply? Of(string node)
    {
        lock (_gate)
        {
            return _members.GetValueOrDefault(node) is { } member && Age(member.HeardAt) < _stale ? member.Reply : null;
        }
    }

    /// <summary>Whether a disk has answered.</summary>
    public bool Answers(Disk disk) => Of(disk.Node)?.Id == disk.Id;

    /// <summary>How long a member has not answered.</summary>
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

    /// <summary>Some settings with the members as they are now. A member's own values count only at first.</summary>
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

    /// <summary>The members for a plan. Those take partitions that answer and have room.</summary>
    public List<Candidate> Candidates(PlacementSettings settings) =>
    [
        .. parts.Gossip.Members.Select(settings.CandidateOf)
            .Select(member => member with { Takes = Takes(member.Disk) }),
    ];

    private bool Takes(Disk disk) => Of(disk.Node) is { IsLow: false } && Answers(disk) && !Allowances.IsFull(disk);

    /// <summary>After a recovery the former members join again, and must find their zones and weights.</summary>
    private bool AwaitsMembers(PlacementSettings settings) => settings.ResumedIn < parts.Options.Epoch
        && parts.Tables.Placed.Any(
            table => parts.Layouts.Of(table.Created) is { } layout && settings.Holds(layout, parts.Options.Epoch));

    private TimeSpan Age(long timestamp) => parts.Time.GetElapsedTime(timestamp);

    private async Task AskAsync(string node, Member member)
    {
        // A question about each table brings its newest layout along: after a recovery a disk may be ahead of the log.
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
            // The node stops.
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
