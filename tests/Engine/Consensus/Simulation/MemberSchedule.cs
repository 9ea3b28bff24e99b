using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// A history of members and disks, drawn from a seed. An operator resizes the cluster several times, while nodes crash,
/// are partitioned and lose their disks.
/// </summary>
internal sealed class MemberSchedule(NodeCluster cluster, Random random)
{
    private const int MaxVoters = 5;

    /// <summary>Progress must come in so many election timeouts. A failed snapshot may pause for 150.</summary>
    private const int Bound = 300;

    private static readonly string[] _names = ["a", "b", "c", "d", "e", "f", "g"];

    private readonly HashSet<string> _usedNames = [];

    private History History => cluster.History;

    private Network Network => cluster.Network;

    private ClusterConfiguration Current => cluster.Committed.Configuration;

    private Machine[] Members => [.. Current.Members.Select(member => cluster.MachineOf(member.Member))];

    private Machine[] Used => Array.FindAll(cluster.Machines, machine => machine.Member is not null);

    private bool IsGoingOn => History.Violation is null;

    public async Task RunAsync()
    {
        Member[] founders = [.. cluster.Machines.Take(DrawSize()).Select(one => one.Named(_names[one.Number]))];
        _usedNames.UnionWith(founders.Select(founder => founder.Id));
        cluster.Coverage.Add(founders.Length == 1 ? Exercised.StartWithOneVoter : Exercised.StartWithSeveralVoters);
        await cluster.FoundAsync(founders);
        await RequireWritesAsync();
        for (var rounds = random.Next(2, 5); rounds > 0 && IsGoingOn; rounds--)
        {
            // A cluster survives a lost disk only with three voters, so the last round has them.
            await ResizeAsync(rounds == 1 ? random.Next(3, MaxVoters + 1) : DrawSize());
            foreach (var victim in Shuffled(Members).Take(random.Next(rounds == 1 ? 2 : 0, 5)).Where(_ => IsGoingOn))
            {
                await (random.Next(3) == 0 ? InjectAsync() : LoseDiskAsync(victim));
                await RecoverAsync();
            }
        }

        if (IsGoingOn)
        {
            await InjectAsync();
            await FinishAsync();
        }
    }

    // The only voter needs no election, so it has rules of its own.
    private int DrawSize() => Math.Max(1, random.Next(MaxVoters + 1));

    private async Task ResizeAsync(int size)
    {
        History.Note($"* wants {size} voters");
        for (var left = 8; left > 0 && IsGoingOn && Current.Voters.Count() != size; left--)
        {
            var learners = Current.Members.Where(member => !member.IsVoter).ToArray();
            if (Current.Voters.Count() > size)
            {
                var voter = Pick([.. Current.Voters]).Id;
                await (
                    random.Next(2) == 0
                        ? ChangeAsync(new MemberChange.Remove(voter), Exercised.Removal)
                        : ChangeAsync(new MemberChange.Alter(voter) { Role = MemberRole.Learner }, Exercised.Demotion)
                );
            }
            else if (learners.Length == 0)
            {
                await AddAsync();
            }
            else if (random.Next(6) == 0)
            {
                await ChangeAsync(new MemberChange.Remove(Pick(learners).Id), Exercised.Removal);
            }
            else
            {
                var promotion = new MemberChange.Alter(Pick(learners).Id) { Role = MemberRole.Voter };
                await ChangeAsync(promotion, Exercised.Promotion);
            }
        }
    }

    private async Task ChangeAsync(MemberChange change, Exercised kind)
    {
        var changing = cluster.ChangeAsync(change);
        var isDisturbed = random.Next(4) == 0;
        if (isDisturbed)
        {
            await cluster.PassAsync(random.NextDouble() / 2);
            await InjectAsync();
        }

        var done = await changing;
        cluster.Coverage.Add(kind, done is { Changed: true } ? 1 : 0);
        await (
            done is null ? HealAsync(Used)
            : isDisturbed ? RecoverAsync()
            : Task.CompletedTask
        );
    }

    /// <summary>Adds a member. A former one may have had its name or its machine, and may still run elsewhere.</summary>
    private async Task AddAsync()
    {
        Member[] taken =
        [
            .. cluster.Possible.SelectMany(one => one.Members).Select(member => member.Member),
            .. Used.Where(machine => machine.JoinsWith is not null).Select(machine => machine.Member!),
        ];
        var free = cluster.Machines.Except(taken.Select(cluster.MachineOf)).ToArray();
        var name = Array.Find(_names, name => !taken.Any(member => member.Id == name));
        if (name is null || free.Length == 0)
        {
            await HealAsync(Used);
            return;
        }

        var machine = random.Next(2) == 0 ? free[0] : Pick(free);
        if (cluster.Machines.Any(empty => MayBootstrap(empty.FirstVoters, empty, machine.Named(name))))
        {
            await HealAsync(Used);
            return;
        }

        await cluster.StopAsync(machine, isCrash: true);
        machine.Wipe(machine.Named(name), random.Next(2) == 0 ? Promotion.Auto : Promotion.Manual);
        cluster.Coverage.Add(Exercised.ReusedName, _usedNames.Add(name) ? 0 : 1);
        await CatchUpAsync(machine);
    }

    private async Task InjectAsync()
    {
        var victim = (random.Next(3) > 0 ? cluster.Leader : null) ?? Pick(Members);
        var other = Pick(Members);
        switch (random.Next(8))
        {
            case 0:
                History.Note($"* cuts the way from {victim} to {other}");
                Network.Cut(victim.Number, other.Number);
                break;
            case 1:
                // It still gets forwarded writes, and appends them.
                History.Note($"* cuts all ways from {victim}");
                Array.ForEach(cluster.Machines, machine => Network.Cut(victim.Number, machine.Number));
                break;
            case 2:
            case 3:
                History.Note($"* isolates {victim}");
                Network.Isolate(victim.Number);
                break;
            case 4 when victim.Process is { } process:
                History.Note($"* resets the connections of {victim}");
                cluster.ResetConnections(process);
                break;
            case 5 when victim.Process is { } process:
                History.Note($"* hands over from {victim}");
                _ = process.RunAsync(ended => process.Node.HandOverAsync(to: null, ended).AsTask());
                break;
            default:
                await StopAsync(victim);
                break;
        }

        await cluster.PassAsync(random.NextDouble() * 5);
    }

    /// <summary>Heals all, all but one, or nothing. So some nodes miss several changes.</summary>
    private Task RecoverAsync() =>
        random.Next(5) == 0 ? Task.CompletedTask : HealAsync(Shuffled(Used)[random.Next(2)..]);

    private async Task StopAsync(Machine machine)
    {
        var isCrash = random.Next(2) == 0;
        History.Note($"* {(isCrash ? "kills" : "stops")} {machine}");
        await cluster.StopAsync(machine, isCrash);
    }

    /// <summary>Starts and connects these machines, former members too, and leaves the rest as it is.</summary>
    private async Task HealAsync(Machine[] machines)
    {
        History.Note($"* heals {string.Join(' ', machines.Select(machine => History.NameOf(machine.Number)))}");
        Network.Heal([.. cluster.Machines.Except(Used).Concat(machines).Select(machine => machine.Number)]);

        // Those that must join need the others.
        foreach (var machine in machines.OrderBy(machine => machine.JoinsWith is not null))
        {
            if (machine is { Process: null, HasExited: false } && IsGoingOn)
            {
                await cluster.StartAsync(machine);
            }
        }
    }

    private async Task LoseDiskAsync(Machine victim)
    {
        if (!SurvivesLossOf(victim))
        {
            await HealAsync(Used);
            await WaitAsync(() => SurvivesLossOf(victim), Current.Voters.Count() < 3 ? 0 : 10);
            if (!SurvivesLossOf(victim))
            {
                return;
            }
        }

        // It may change the members until it has stopped.
        await StopAsync(victim);
        if (!SurvivesLossOf(victim))
        {
            await HealAsync([victim]);
            return;
        }

        // An operator passes the options of the first start, or the members of today.
        Member[] members =
            random.Next(2) == 0 && victim.Initial.Length > 1
                ? [.. victim.Initial]
                : [.. Current.Members.Select(member => member.Member)];
        var kind = random.Next(10);
        if (kind < 3 && victim.IsWhole)
        {
            LosePart(victim, kind);
        }
        else if (kind < 5 || MayBootstrap(members, empty: null, victim.Member!))
        {
            History.Note($"* empties {victim}, for --join");
            victim.Wipe(victim.Member!, Promotion.Manual);
            cluster.Coverage.Add(Exercised.LostDiskWithJoin);
        }
        else
        {
            History.Note($"* empties {victim}, for --members {string.Join(',', members.Select(member => member.Id))}");
            victim.Wipe(victim.Member!, members);
            cluster.Coverage.Add(Exercised.LostDiskWithMembers);
        }

        await CatchUpAsync(victim);
    }

    private void LosePart(Machine victim, int kind)
    {
        switch (kind)
        {
            case 0:
                History.Note($"* deletes the log of {victim}");
                Directory.Delete(Path.Combine(victim.Directory, LogFolder.Name), recursive: true);
                break;
            case 1:
                History.Note($"* corrupts the rows of {victim}");
                StoreFolders.Open(LocalDisk.Instance, victim.Directory).State.OnCorruptRows("a block is corrupt");
                break;
            default:
                History.Note($"* passes --rebuild to {victim}");
                victim.MustRebuild = true;
                break;
        }

        victim.OnDamaged();
        cluster.Coverage.Add(Exercised.LostLogOrRows);
    }

    /// <summary>Starts a node, and restarts it during its catch-up: at a new list of members, or anywhere.</summary>
    private async Task CatchUpAsync(Machine machine)
    {
        await cluster.StartAsync(machine);
        for (var left = random.Next(5); left > 0 && IsGoingOn && machine.Process is { } process; left--)
        {
            var (members, bytes) = (
                process.Storage.Newest.Index,
                random.Next(2) == 0 ? int.MaxValue : random.Next(1 << 15)
            );
            process.DiesWhen = () => process.ReceivedBytes > bytes || process.Storage.Newest.Index != members;
            await WaitAsync(() => !process.IsUp || machine.IsWhole, timeouts: 8);
            process.DiesWhen = null;
            if (process.IsUp || process.Exit is not null)
            {
                break;
            }

            await StopAsync(machine);
            cluster.Coverage.Add(Exercised.RestartInCatchUp, machine.IsWhole ? 0 : 1);
            await cluster.StartAsync(machine);
        }

        await WaitAsync(() => machine.IsWhole, timeouts: random.Next(8));
        if (IsGoingOn && machine.IsWhole && random.Next(3) == 0)
        {
            // A kill takes its rows back into the catch-up.
            await StopAsync(machine);
            await HealAsync([machine]);
        }
    }

    /// <summary>
    /// Whether the cluster promises to survive that loss: a majority of the voters keeps its data, under each
    /// configuration that is or may come into effect.
    /// </summary>
    private bool SurvivesLossOf(Machine victim) =>
        victim.JoinsWith is null
        && Members.Contains(victim)
        && HasMajorities([.. Used.Except([victim])])
        && !cluster.Machines.Any(empty => MayBootstrap(empty.FirstVoters, empty, victim.Member!));

    private bool HasMajorities(Machine[] machines)
    {
        var whole = machines.Where(machine => machine.IsWhole).Select(machine => machine.Member).ToHashSet();
        return cluster.Possible.All(configuration =>
        {
            // The leader may be promoting a learner, by what it last heard of it.
            var promoted = configuration.Members.Any(member =>
                member is { IsVoter: false, Promotion: Promotion.Auto } && !whole.Contains(member.Member)
            );
            var voters = configuration.Voters.Count() + (promoted ? 1 : 0);
            return configuration.Voters.Count(voter => whole.Contains(voter.Member)) > voters / 2;
        });
    }

    /// <summary>
    /// Whether all voters of a new node would be empty, and so would found another cluster by right.
    /// <paramref name="empty"/> is that node, or null for the emptied one.
    /// </summary>
    private bool MayBootstrap(Member[] voters, Machine? empty, Member emptied) =>
        empty is not ({ IsWhole: true } or { HasExited: true })
        && voters.Length > 0
        && voters.All(voter =>
            voter == emptied || (cluster.MachineOf(voter) is { IsWhole: false } its && its.Member == voter)
        );

    /// <summary>Requires writes with only a majority healed, and then the right rows on every member.</summary>
    private async Task FinishAsync()
    {
        var healed = Used;
        foreach (var machine in Shuffled(Used))
        {
            Machine[] fewer = [.. healed.Except([machine])];
            healed = HasMajorities(fewer) ? fewer : healed;
        }

        await HealAsync(healed);
        await RequireWritesAsync();
        Network.IsRough = false;
        await HealAsync(Used);
        await RequireWritesAsync();

        // A rejected write that was still on its way has had its chance by the next acknowledged ones.
        var check = cluster.Writes.CheckSoFar();
        await RequireWritesAsync();
        var goal = History.Committed;
        Machine[] Behind() => [.. Members.Where(machine => !(machine.Process?.Applied >= goal && machine.IsWhole))];
        for (var turn = 0; turn < Bound / 10 && !await WaitAsync(() => Behind() is [], timeouts: 10); turn++)
        {
            await HealAsync(Used);
        }

        History.Require(Behind() is [], $"{string.Join(", ", Behind().AsEnumerable())} can't catch up to index {goal}");
        foreach (var machine in Members.Where(_ => IsGoingOn))
        {
            using var rows = machine.Process!.Storage.Rows.Read();
            check(machine.ToString(), key => rows.Get("kv", Encoding.UTF8.GetBytes(key), rows.Position.Revision));
        }
    }

    private async Task RequireWritesAsync()
    {
        var (writes, index) = (cluster.Writes.Acknowledged + 5, History.Committed + 3);
        var goesOn = await WaitAsync(() => cluster.Writes.Acknowledged >= writes && History.Committed >= index, Bound);
        History.Require(goesOn, $"no write is acknowledged in {Bound} election timeouts, with the members {Current}");
    }

    /// <summary>Waits until something holds or a promise is broken. Returns false if the time ends first.</summary>
    private async Task<bool> WaitAsync(Func<bool> holds, int timeouts)
    {
        for (var turn = 0; IsGoingOn && !holds(); turn++)
        {
            if (turn == timeouts * 4)
            {
                return false;
            }

            await cluster.PassAsync(0.25);
        }

        return true;
    }

    private T Pick<T>(T[] items) => items[random.Next(items.Length)];

    private Machine[] Shuffled(Machine[] machines)
    {
        random.Shuffle(machines);
        return machines;
    }
}
