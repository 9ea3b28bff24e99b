namespace RaftCluster.Chaos.Drills;

/// <summary>Starts a restored or recovered cluster with the commands that the tool has printed.</summary>
internal static class NewCluster
{
    private const string Starting = "backup.md#starting-the-new-cluster";

    /// <summary>Replaces all machines by one, which runs a <c>restore</c>, and lets new ones join it.</summary>
    /// <param name="drill">The drill.</param>
    /// <param name="restore">The command, in which the node is <c>r1</c>.</param>
    /// <param name="files">What the machine needs from the operator's home directory.</param>
    public static async Task<ShellOutput> RestoreAsync(Drill drill, ShellCommand restore, params string[] files)
    {
        var first = await ReplaceAllAsync(drill, files);
        _ = drill.Page("backup.md#restoring").Says("give it the node's `https` address");
        var printed = await first.RunAsync(restore.For(("r1", first)).With($"--http {first.Url} --peer {first.Peer}"));
        await StartAsync(drill, first, printed);
        await CompleteAsync(drill, first, printed);
        return printed;
    }

    /// <summary>
    /// Takes all machines out of service, and returns a new one that has some of the operator's files.
    /// </summary>
    public static async Task<Host> ReplaceAllAsync(Drill drill, params string[] files)
    {
        _ = drill.Page("backup.md#restoring").Says("Stop the old cluster before clients move");
        await drill.RetireAsync(drill.Hosts);
        var first = await drill.AddHostAsync(HostRole.Voter, Drill.Zones[0]);
        foreach (var file in files)
        {
            await drill.Operator.CopyAsync(file, first, file);
        }

        return first;
    }

    /// <summary>Starts the first node, and waits until it leads. It may not be ready before the others join.</summary>
    public static async Task StartAsync(Drill drill, Host first, ShellOutput printed)
    {
        first.Start(Filled(drill, printed.Printed("start it")));
        await drill.UntilAsync(
            $"{first} leads",
            async () =>
            {
                DrillException.ThrowUnless(first.IsUp, $"{first} does not run: {first.Node?.End}");
                await drill.Access.CheckStrangersAsync(first);
                return (await drill.Api.GetAsync(first, "/v1/kv?limit=1")).Problem;
            }
        );
    }

    /// <summary>Lets the stopped hosts join, and new ones in place of those that are missing.</summary>
    public static async Task CompleteAsync(Drill drill, Host first, ShellOutput printed)
    {
        foreach (var zone in Drill.Zones.Except(drill.Voters.Select(voter => voter.Zone)).ToList())
        {
            _ = await drill.AddHostAsync(HostRole.Voter, zone);
        }

        if (!drill.Hosts.Any(host => host.Role == HostRole.Learner))
        {
            _ = await drill.AddHostAsync(HostRole.Learner, Drill.Zones[0]);
        }

        foreach (var host in drill.Hosts.Where(host => host != first))
        {
            host.Start(
                Filled(drill, printed.Printed("and more"))
                    .Replace(
                        ("ID", host.Id),
                        ("NEW-FOLDER", host.Data),
                        ("URL", host.Url),
                        ("HOST:PORT", host.Peer),
                        ("FIRST-URL", first.Url)
                    )
            );
        }

        _ = drill.Page(Starting).Says("Start each read replica with its own command");
        drill.Join(await drill.AddHostAsync(HostRole.Replica, Drill.Zones[1]));
        _ = drill.Page(Starting).Says("Wait until `raftctl member list` shows all voters");
        await drill.MembersAsync();
    }

    public static ShellCommand Filled(Drill drill, ShellCommand printed)
    {
        _ = drill.Page(Starting).Says("Replace the words in capitals");
        (string Word, string Path)[] files =
        [
            ("CERT-FILE", "/etc/raftcluster/node.crt"),
            ("KEY-FILE", "/etc/raftcluster/node.key"),
            ("CA-FILE", "/etc/raftcluster/ca.crt"),
            ("TOKEN-FILE", "/etc/raftcluster/admin-token"),
        ];
        return files.Where(file => printed.Has(file.Word)).Aggregate(printed, (command, file) => command.Replace(file));
    }
}
