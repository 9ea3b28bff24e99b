using System.Text.Json;

namespace RaftCluster.Chaos.Drills;

/// <summary>The checks that follow every procedure. They leave the cluster healthy for the next one.</summary>
internal static class CommonChecks
{
    public static async Task RunAsync(Drill drill)
    {
        drill.Note("==== the checks");
        await drill.ReadyAsync(drill.Hosts);
        await drill.Rows.CheckAsync(drill.AnyVoter);
        await Task.WhenAll(
            drill.Hosts.Select(async host =>
            {
                await drill.Rows.CheckReplicaAsync(host);
                await drill.Access.CheckAsync(host);
                await CheckOptionsAsync(drill, host);
            })
        );
        await CheckShapeAsync(drill);
        await drill.OtherSite.CheckAsync();
        await drill.RedundantAsync();

        // A finding may take a moment to end, such as a broken link to a node that has just come back.
        await drill.UntilAsync("raftctl doctor has no warning", () => AskDoctorAsync(drill));
        await LoseDiskAsync(drill);
    }

    private static async Task CheckOptionsAsync(Drill drill, Host host)
    {
        var report = await drill.Api.GetAsync(host, "/v1/node");
        DrillException.ThrowUnless(report.IsOk, $"{host} does not report its options: {report}");
        var options = report.Json.GetProperty("options");
        string? Option(string name) => options.TryGetProperty(name, out var value) ? value.GetString() : null;

        DrillException.ThrowUnless(
            Option("profile") == "production"
                && (Option("admin-token-file") ?? Option("join-token-file")) is not null
                && Option("tls-cert") is not null
                && Option("insecure") is null or "false"
                && Option("tls-optional") is null or "false",
            $"{host} does not have the options of production: {options}"
        );
        DrillException.ThrowUnless(!host.Unit.Has("--rebuild"), $"{host} would be rebuilt at every start: {host.Unit}");
    }

    private static async Task CheckShapeAsync(Drill drill)
    {
        if (
            !drill.Voters.Select(voter => voter.Zone).Order(StringComparer.Ordinal).SequenceEqual(Drill.Zones)
            || drill.Hosts.Count(host => host.Role == HostRole.Learner) != 1
            || drill.Hosts.Count(host => host.Role == HostRole.Replica) != 1
            || drill.Hosts.Any(host => host.Role == HostRole.Spare)
        )
        {
            throw new HarnessException("a procedure must leave a voter in each zone, one learner and one read replica");
        }

        await drill.MembersAsync();
        await drill.ArchivedAsync();
        await drill.SettledAsync();
    }

    private static async Task<string?> AskDoctorAsync(Drill drill)
    {
        var doctor = await drill.Operator.RunAsync($"raftctl doctor {Access.AsOperator}", exitCode: null);
        await Task.Delay(TimeSpan.FromSeconds(doctor.ExitCode == 0 ? 0 : 1));
        return doctor.ExitCode == 0 ? null : doctor.All;
    }

    /// <summary>
    /// Destroys the disk of a voter or of the learner. A node that knows no other is the first choice, because on an
    /// empty disk it could start a second cluster.
    /// </summary>
    private static async Task LoseDiskAsync(Drill drill)
    {
        var alone = drill.Voters.Find(voter => !voter.Unit.Has("--join") && !voter.Unit.Has("--members"));
        var victim = alone ?? drill.Pick([.. drill.Voters, drill.Learner]);
        await victim.LoseDiskAsync();
        await drill.Rows.CheckAsync(drill.AnyVoter);
        await drill.Rows.WriteAsync();
        if (victim == alone)
        {
            victim.Start();
            await drill.UntilAsync(
                $"{victim} exits on an empty disk",
                async () =>
                    await drill.Api.GetAsync(victim, "/v1/cluster") is { IsOk: true } reply
                    && reply.Json.GetProperty("leader").ValueKind == JsonValueKind.Object
                        ? throw new DrillException($"on an empty disk, {victim} starts a second cluster: {victim.Unit}")
                    : victim.IsUp ? "it runs"
                    : null
            );
            await victim.ExitsAsync(3);
        }

        drill.Rejoin(victim);
        await drill.ReadyAsync(drill.Hosts);
        await drill.Rows.CheckReplicaAsync(victim);
        await drill.SettledAsync();
        await drill.RedundantAsync();
        await drill.MembersAsync();
        await drill.Rows.CheckAsync(victim);
    }
}
