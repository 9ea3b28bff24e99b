using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.Log.Simulation;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <content>An operator's mistakes on three voters and a spare machine: clones, and commands for the wrong member.</content>
internal sealed partial class CoreCluster
{
    public const int KindsOfMistakes = 9;

    private const int Spare = 3;

    /// <summary>Runs a seed. The seeds take turns in the kind of mistake.</summary>
    public static async Task<History> RunMistakeAsync(int seed)
    {
        var random = new Random(seed);
        await using var cluster = new CoreCluster(Spare + 1, voters: Spare, FailoverMode.Automatic, random);
        int[] voters = [0, 1, 2];
        foreach (var node in voters)
        {
            await cluster.StartAsync(node, Loss.Nothing);
        }

        var schedule = new Schedule(cluster, voters.Length, random, Bound);
        await schedule.RequireAsync(() => voters.All(node => cluster[node].IsWhole), () => "a voter stays new");
        await schedule.RequireProgressAsync(voters);
        random.Shuffle(voters);
        var kind = seed % KindsOfMistakes;
        await (
            kind == 8 ? cluster.MeetIsolatedCloneAsync(schedule, voters)
            : kind < 4 ? cluster.CloneAsync(schedule, voters, hasNewAddress: kind % 2 == 1, isOriginalAway: kind >= 2)
            : cluster.MistypeAsync(schedule, voters, kind)
        );
        await schedule.RequireProgressAsync(voters);
        return cluster.History;
    }

    public int MachineAt(PeerAddress address) => Array.FindIndex(_members, member => member.Peer == address);

    private async Task CloneAsync(Schedule schedule, int[] voters, bool hasNewAddress, bool isOriginalAway)
    {
        var original = voters[0];
        schedule.Do("stops and copies", [original], Kill);
        var copy = new SimulatedStorage(
            _folders[original].Disk.AfterCrash(Survival.Nothing),
            _folders[original].Members,
            Fail
        );
        await schedule.HealAsync(voters);
        var options = _nodes[original]!.Options;
        var self = hasNewAddress ? _members[Spare] with { Id = options.Self.Id } : options.Self;
        await schedule.RequireAsync(
            () =>
                voters[1..]
                    .Any(node => _nodes[node]!.Core.Peers.Find(self.Id)!.Watermark.Mark.Index > copy.Log.LastIndex),
            () => "the original does not get ahead of its copy"
        );
        if (isOriginalAway)
        {
            // Nothing is promised if a voter is as outdated as the copy, and so could elect it.
            await schedule.RequireProgressAsync(voters);
            schedule.Do("takes away", [original], _random.Next(2) == 0 ? Kill : Network.Isolate);
        }

        options = options with { Self = self, WaitForOriginal = TimeSpan.MaxValue };
        var clone = _nodes[Spare] = new CoreNode(this, Spare, options, copy, _random.Next());
        var starting = StartCloneAsync();
        await PassAsync(_random.NextDouble() * 4);
        await schedule.HealAsync(voters);
        Network.Heal([.. voters, Spare]);
        await schedule.RequireAsync(() => clone.IsRejectedClone, () => "the clone keeps running");
        clone.Kill();
        await starting;
        await clone.DisposeAsync();

        async Task StartCloneAsync()
        {
            if (await clone.Core.Claim.MayStartAsync(clone.Ended))
            {
                History.Require(!hasNewAddress, "a clone starts, and would announce its address");
                await clone.StartAsync();
            }
        }
    }

    /// <summary>A copy calls that has moved in a cluster of copies, so its configuration looks newer.</summary>
    private async Task MeetIsolatedCloneAsync(Schedule schedule, int[] voters)
    {
        var copies = voters.Select(node =>
            _members[node == voters[1] ? node : Spare] with
            {
                Id = History.NameOf(node),
            }
        );
        var claim = new MembersReport(long.MaxValue, Committed: default, [.. copies.Select(ProcessStamp.HashOf)]);
        await RequireRejectionAsync(History.NameOf(Spare), isFinal: false);
        await RequireRejectionAsync(History.NameOf(voters[0]), isFinal: true);
        schedule.Do("stops", [voters[0], voters[2]], Kill);
        await PassAsync(2);
        await RequireRejectionAsync(History.NameOf(voters[0]), isFinal: false);
        await schedule.HealAsync(voters);

        async Task RequireRejectionAsync(string name, bool isFinal)
        {
            // A voter may not have committed the newest configuration yet.
            for (var turn = 0; turn < Bound; turn++)
            {
                var clone = ProcessStamp.Draw(_members[Spare] with { Id = name });
                var gate = _nodes[voters[1]]!.Core.Clones;
                var rejection = await gate.AdmitAsync(name, clone, claim, claim.Index, PeerChannel.Entries, default);
                if (rejection?.IsFinal == isFinal)
                {
                    return;
                }

                await PassAsync(1);
            }

            History.Require(false, isFinal ? "the clone keeps running" : "the clone is served");
        }
    }

    private async Task MistypeAsync(Schedule schedule, int[] voters, int kind)
    {
        var (id, other) = (History.NameOf(voters[0]), voters[1]);
        var move = new MemberChange.Alter(id) { Peer = _members[Spare].Peer };
        (MemberChange Change, MembershipRejection Reason) mistake = kind switch
        {
            4 => (move with { IsAnnouncement = true }, MembershipRejection.MemberExists),
            5 => (move with { Peer = _members[other].Peer }, MembershipRejection.AddressTaken),
            6 => (move, MembershipRejection.WouldLoseQuorum),
            _ => (new MemberChange.Remove(id), MembershipRejection.WouldLoseQuorum),
        };
        if (mistake.Reason == MembershipRejection.WouldLoseQuorum)
        {
            schedule.Do("isolates", [other], Network.Isolate);
        }

        MembershipResponse response = new MembershipResponse.NotLeader();
        for (var turn = 0; turn < Bound && response is MembershipResponse.NotLeader; turn++)
        {
            using var limit = new CancellationTokenSource(Timeout * Bound);
            response = await _nodes[schedule.Leader]!.Core.ChangeMembersAsync(mistake.Change, limit.Token);
            await PassAsync(1);
        }

        History.Require(
            (response as MembershipResponse.Rejected)?.Reason == mistake.Reason,
            $"{mistake.Change} gives {response}"
        );
    }
}
