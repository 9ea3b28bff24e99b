namespace RaftCluster.Chaos.Drills;

/// <summary>Creates the production cluster, with the commands of the manual.</summary>
internal static class Founding
{
    /// <summary>The section that every drill follows.</summary>
    public const string Section = "members.md#starting-a-cluster";

    public static async Task RunAsync(Drill drill)
    {
        var (security, members) = (drill.Page("security.md#in-five-commands"), drill.Page(Section));
        _ = await drill.Operator.RunAsync(security["raftctl cert ca"]);
        _ = await drill.Operator.RunAsync(security["(umask"]);
        Supervisor.InstallStandIns();
        await drill.OtherSite.StartAsync();
        var voters = new List<Host>();
        foreach (var zone in Drill.Zones)
        {
            voters.Add(await drill.AddHostAsync(HostRole.Voter, zone));
        }

        var first = members["raftcluster-node"].For(("n1", voters[0]), ("n2", voters[1]), ("n3", voters[2]));
        foreach (var voter in voters)
        {
            voter.Start(
                first
                    .Without("--insecure")
                    .With($"--node {voter.Id} --http {voter.Url} --peer {voter.Peer} {voter.Protection}")
            );
        }

        await drill.ReadyAsync(voters);
        voters.ForEach(voter => voter.Unit = voter.Unit.With(members.Says("--first-start never")));

        _ = await drill.Access.CreateAsync(Access.OperatorToken, "admin");
        _ = await drill.Access.CreateAsync(Access.ReplicaToken, "replica");
        await drill.CompleteAsync();
        _ = await drill.Access.CreateAsync("former", "admin");
        await drill.Access.RevokeAsync("former");
        _ = drill.Access.SignIn("ada");
        _ = drill.Access.SignIn("eve");
        await drill.Access.DenyAsync("eve");
        await drill.OtherSite.ShareAsync();
        await drill.Rows.CreateAsync();
        await drill.SettledAsync();
        await drill.RedundantAsync();
    }
}
