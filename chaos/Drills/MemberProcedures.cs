namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>members.md</c>.</summary>
internal static class MemberProcedures
{
    private const string Adding = "members.md#adding-a-node";
    private const string Replicas = "members.md#read-replicas";
    private const string Stopping = "members.md#stopping-a-node";
    private const string Replacing = "members.md#replacing-a-dead-node";
    private const string OldDirectory = "members.md#starting-from-an-old-data-directory";
    private const string Removing = "members.md#removing-a-node";
    private const string Addresses = "members.md#changing-addresses";

    private const int RemovedExit = 9;
    private const int DuplicateExit = 10;

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("add-and-remove-nodes", [Adding, Removing], AddAndRemoveAsync),
        new("replace-read-replica", [Replicas], ReplaceReplicaAsync),
        new("replace-dead-node", [Replacing, Stopping], ReplaceDeadAsync),
        new("replace-running-node", [Replacing], ReplaceRunningAsync),
        new("remove-dead-node", [], RemoveDeadAsync),
        new("old-data-directory", [OldDirectory], StartOnOldDirectoryAsync),
        new("move-nodes", [Addresses], MoveAsync),
        new("move-all-nodes", [Addresses], MoveAllAsync),
        new("clone", ["members.md#clones"], CloneAsync),
    ];

    /// <summary>Asks as the manual says until a node may be stopped.</summary>
    public static Task CanStopAsync(Drill drill, Host host) =>
        drill.Operator.RepeatAsync(drill.Page(Stopping)["raftctl node can-stop"].For(("n2", host)));

    private static async Task AddAndRemoveAsync(Drill drill)
    {
        var (page, desk, old) = (drill.Page(Adding), drill.Operator, drill.Pick(drill.Voters));
        var (member, remove) = (
            drill.Voters.First(voter => voter != old),
            drill.Page(Removing)["raftctl member remove"]
        );
        await drill.Rows.WriteDuringAsync(async () =>
        {
            var fourth = await drill.AddHostAsync(HostRole.Voter, old.Zone);
            fourth.Start(
                page["raftcluster-node --node n4"].For(("n4", fourth), ("n1", member)).With(fourth.Protection)
            );
            await drill.MembersAsync();
            _ = (await desk.RunAsync(page["raftctl member list"])).Find($@"\b{fourth.Id}\W+voter");

            var fifth = await drill.AddHostAsync(HostRole.Spare, member.Zone);
            await desk.RepeatAsync(page["raftctl member add"].For(("n5", fifth)));
            fifth.Start(page["raftcluster-node --node n5"].For(("n5", fifth), ("n1", member)).With(fifth.Protection));
            await desk.RepeatAsync(page["raftctl member promote"].For(("n5", fifth)));
            await desk.RepeatAsync(page["raftctl member demote"].For(("n5", fifth)));
            await drill.MembersAsync();

            foreach (var leaving in (Host[])[fifth, old])
            {
                _ = await desk.RunAsync(remove.For(("n5", leaving)));
                await leaving.ExitsAsync(RemovedExit);
                await drill.RetireAsync(leaving);
            }
        });
    }

    private static async Task ReplaceReplicaAsync(Drill drill)
    {
        var old = drill.Replica;
        await old.StopAsync();
        await drill.RetireAsync(old);
        await drill.MembersAsync();
        await drill.Rows.WriteAsync();

        // The second replica takes over the address of the first, which has crashed.
        var crashed = await StartAsync(address: null);
        await drill.RetireAsync(crashed);
        _ = await StartAsync(crashed.Address);

        async Task<Host> StartAsync(string? address)
        {
            var host = await drill.AddHostAsync(HostRole.Replica, old.Zone, address: address);
            host.Start(
                drill
                    .Page(Replicas)["raftcluster-node"]
                    .For(("n1", drill.AnyVoter))
                    .With($"--node {host.Id} --data {host.Data} --http {host.Url} --peer {host.Peer} {host.Protection}")
            );
            await drill.ReadyAsync(host);
            return host;
        }
    }

    private static async Task ReplaceDeadAsync(Drill drill)
    {
        var (stopping, dead) = (drill.Page(Stopping), drill.Pick(drill.Voters));
        await dead.LoseDiskAsync();
        await drill.RetireAsync(dead);
        await drill.Rows.WriteAsync();
        var other = drill.Pick(drill.Voters);
        _ = await drill.Operator.RunAsync(stopping["raftctl node can-stop"].For(("n2", other)) with { ExitCode = 3 });
        await ReplaceAsync(drill, dead, drill.Page(Replacing)["raftctl member replace"]);
        await CanStopAsync(drill, other);
        await drill.Operator.RepeatAsync(stopping["curl"].For(("n1", other)));
    }

    private static async Task ReplaceRunningAsync(Drill drill)
    {
        var (page, old) = (drill.Page(Replacing), await drill.LeaderAsync());
        _ = page.Says("Leave it out to replace a node that is running");
        await ReplaceAsync(drill, old, page["raftctl member replace"].Without("--dead"));
        await old.ExitsAsync(RemovedExit);
        await drill.RetireAsync(old);
    }

    private static async Task ReplaceAsync(Drill drill, Host old, ShellCommand replace)
    {
        var member = drill.Voters.First(voter => voter != old);
        var fresh = await drill.AddHostAsync(HostRole.Voter, old.Zone);
        var start = drill.Page(Replacing)["raftcluster-node"].For(("n6", fresh), ("n1", member));
        await drill.Rows.WriteDuringAsync(async () =>
        {
            var replacing = drill.Operator.RunAsync(replace.For(("n2", old), ("n6", fresh)));
            fresh.Start(start.With($"{fresh.Protection} --zone {old.Zone}"));
            _ = await replacing;
        });
    }

    /// <summary>The learner dies with the archive, and returns after its removal. Another one continues the archive.</summary>
    private static async Task RemoveDeadAsync(Drill drill)
    {
        var dead = drill.Learner;
        await drill.RetireAsync(dead);
        await drill.Rows.WriteAsync();
        _ = await drill.Operator.RunAsync(drill.Page(Removing)["raftctl member remove n5 --dead"].For(("n5", dead)));
        dead.Start();
        await dead.ExitsAsync(RemovedExit);
        await drill.CompleteAsync();
    }

    /// <summary>The oldest voter has seen the most changes of the members, and its options know the fewest.</summary>
    private static async Task StartOnOldDirectoryAsync(Drill drill)
    {
        var (page, host) = (drill.Page(OldDirectory), drill.Voters[0]);
        var (unit, copy) = (host.Unit, $"/mnt/snapshot-{drill.Rows.Mark()}");
        await host.StopAsync();
        await host.CopyAsync(host.Data, host, copy);
        host.Start();
        await drill.ReadyAsync(host);
        await drill.Rows.WriteAsync();
        await CanStopAsync(drill, host);

        await host.LoseDiskAsync();
        await host.CopyAsync(copy, host, host.Data);
        host.Start(unit.Plus(page["--rebuild"].Text));
        await drill.ReadyAsync(host);
        _ = page.Says("for that start only");
        host.Unit = unit;
    }

    private static async Task MoveAsync(Drill drill)
    {
        var page = drill.Page(Addresses);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            var running = drill.Pick(drill.Voters);
            await running.StopAsync();
            await ReaddressAsync(drill, running);
            _ = page.Says("restart it with the new `--http` or `--peer`");
            running.Start();
            await drill.ReadyAsync(running);
            await drill.MembersAsync();

            var down = drill.Pick([.. drill.Voters.Except([running])]);
            await CanStopAsync(drill, down);
            await down.KillAsync();
            await ReaddressAsync(drill, down);
            await drill.Operator.RepeatAsync(
                page["raftctl member move"].Plus($"{down.Id} --url {down.Url} --peer {down.Peer}")
            );
            down.Start();
        });
    }

    private static async Task MoveAllAsync(Drill drill)
    {
        var page = drill.Page(Addresses);
        await Task.WhenAll(drill.Hosts.Select(host => host.StopAsync()));
        foreach (var host in drill.Hosts)
        {
            await ReaddressAsync(drill, host);
        }

        _ = page.Says("start all voters with the new `--members`");
        var members = string.Join(',', drill.Voters.Select(voter => $"{voter.Id}={voter.Url}/{voter.Peer}"));
        foreach (var host in drill.Voters.Union(drill.Hosts))
        {
            var others =
                host.Role == HostRole.Voter ? $"--members {members} --first-start never" : drill.JoinOption(host);
            host.Start(host.Unit.Without("--join").With(others));
        }

        _ = page.Says("Start the other nodes with the new `--join`");
        await drill.ReadyAsync(drill.Hosts);
        await drill.MembersAsync();
        _ = await drill.Operator.RunAsync(page["raftctl status"].Plus(Access.AsOperator));
        _ = page.Says("run `raftctl site add` again");
        await drill.OtherSite.LinkAsync();
    }

    /// <summary>Gives a stopped host a new address, with a certificate for it.</summary>
    private static async Task ReaddressAsync(Drill drill, Host host)
    {
        var entry = $"{host.Url}/{host.Peer}";
        host.Address = drill.NewAddress();
        await drill.Access.ProvisionAsync(host);
        if (host.Unit.Has(entry))
        {
            _ = drill.Page(Addresses).Says("change its own entry there too");
            host.Unit = host.Unit.Replace((entry, $"{host.Url}/{host.Peer}"));
        }

        host.Unit = host.Unit.With($"--http {host.Url} --peer {host.Peer}");
    }

    private static async Task CloneAsync(Drill drill)
    {
        var original = drill.Pick(drill.Voters);
        var clone = await drill.AddHostAsync(HostRole.Voter, original.Zone, original.Id);
        await drill.RetireAsync(clone);
        await original.StopAsync();
        await original.CopyAsync(original.Data, clone, original.Data);
        original.Start();
        await drill.ReadyAsync(original);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            _ = drill.Page("members.md#clones").Says($"it exits with code {DuplicateExit}");
            clone.Start(original.Unit.Without("--members").With($"--http {clone.Url} --peer {clone.Peer}"));
            await clone.ExitsAsync(DuplicateExit);
        });
    }
}
