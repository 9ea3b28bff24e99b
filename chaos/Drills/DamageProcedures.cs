using System.Text;
using System.Text.Json;

namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>damage.md</c>.</summary>
internal static class DamageProcedures
{
    private const string Everywhere = "damage.md#corruption-on-every-node";
    private const string Skipping = "damage.md#a-log-entry-that-crashes-every-node";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("repair-corrupt-node", [], RepairAsync),
        new("node-fails-to-start", [], FailToStartAsync),
        new("put-files-back", [], PutBackAsync),
        new("recover-corruption", [Everywhere], RecoverAsync),
        new("skip-entry", [Skipping], SkipAsync),
    ];

    /// <summary>The corrupt node must accept voters that were not among the members when it first started.</summary>
    private static async Task RepairAsync(Drill drill)
    {
        _ = drill.Page("damage.md#automatic-repair").Says("so it needs no new options");
        var victim = drill.Voters[0];
        foreach (var old in drill.Voters.Skip(1))
        {
            drill.Join(await drill.AddHostAsync(HostRole.Voter, old.Zone));
            await drill.MembersAsync();
            _ = await drill.Operator.RunAsync($"raftctl member remove {old.Id} --timeout 90s");
            await drill.RetireAsync(old);
            await drill.SettledAsync();
        }

        await drill.Rows.WriteAsync();
        await victim.StopAsync();
        var table = new DirectoryInfo(victim.PathOf(victim.Data))
            .GetDirectories("store*")
            .SelectMany(store => store.GetFiles("*.sst"))
            .MaxBy(file => file.LastWriteTimeUtc)!;
        drill.Note($"{victim} loses {table.FullName}");
        table.Delete();
        var logged = victim.Log.Length;
        victim.Start();
        await drill.ReadyAsync(victim);
        DrillException.ThrowUnless(
            victim.Log[logged..].Contains(table.Name, StringComparison.Ordinal),
            $"{victim} has not noticed that {table.Name} is missing"
        );
    }

    private static async Task FailToStartAsync(Drill drill)
    {
        var (page, victim) = (drill.Page("damage.md#a-node-fails-to-start"), drill.Pick(drill.Voters));
        var file = $"{victim.Data}/identity.json";
        await victim.StopAsync();
        _ = await victim.RunAsync($"mv {file} kept");
        victim.Start();
        await victim.ExitsAsync(3);
        _ = page.Says("put the file back and start the node again");
        _ = await victim.RunAsync($"mv kept {file}");
        victim.Start();
        await drill.ReadyAsync(victim);

        await victim.StopAsync();
        _ = await victim.RunAsync($"rm {file}");
        await drill.Rows.WriteAsync();
        _ = page.Says("move the old directory aside, and start the node with an empty one and `--join`");
        _ = await victim.RunAsync($"mv {victim.Data} {victim.Data}.old");
        victim.Start(victim.Unit.Without("--members").With(drill.JoinOption(victim)));
    }

    private static async Task PutBackAsync(Drill drill)
    {
        var intact = await CorruptAllAsync(drill, isSameEntry: false);
        _ = drill.Page(Everywhere).Says("a corrupt one is replaced in `damaged.N`");
        foreach (var (voter, (name, bytes)) in intact)
        {
            var quarantine = new DirectoryInfo(voter.PathOf(voter.Data))
                .GetDirectories("damaged.*")
                .MaxBy(one => one.LastWriteTimeUtc);
            var moved = quarantine?.GetFiles(name, SearchOption.AllDirectories).SingleOrDefault();

            // Once one node is intact, it can be elected, and rebuilds the others.
            if (moved is not null)
            {
                await File.WriteAllBytesAsync(moved.FullName, bytes);
            }
        }
    }

    private static async Task RecoverAsync(Drill drill)
    {
        var page = drill.Page(Everywhere);
        _ = await CorruptAllAsync(drill, isSameEntry: false);
        var copies = await StopAndCollectAsync(drill);
        _ = await drill.Operator.RunAsync(RecoveryProcedures.On(page["raftctl recover"], copies));
        var printed = await drill.Operator.RunAsync(RecoveryProcedures.On(page["raftctl recover", 1], copies));
        await RecoveryProcedures.RestartAsync(drill, copies, printed);
    }

    /// <summary>
    /// Released programs can apply every entry, so the one that is skipped is corrupt on every voter.
    /// </summary>
    private static async Task SkipAsync(Drill drill)
    {
        _ = drill.Page(Everywhere).Says("skip the unreadable entry");
        _ = await CorruptAllAsync(drill, isSameEntry: true);
        var copies = await StopAndCollectAsync(drill);
        var rejected = await drill.Operator.RunAsync(
            RecoveryProcedures.On(drill.Page(Everywhere)["raftctl recover"], copies) with
            {
                ExitCode = 3,
            }
        );
        var entry = rejected.Find(@"entry (\d+) is missing from all logs");
        ShellCommand Skip(int line) =>
            RecoveryProcedures.On(drill.Page(Skipping)["raftctl recover", line], copies).Replace(("305", entry));
        _ = await drill.Operator.RunAsync(Skip(0));
        await RecoveryProcedures.RestartAsync(drill, copies, await drill.Operator.RunAsync(Skip(1)));
    }

    private static async Task<Dictionary<Host, string>> StopAndCollectAsync(Drill drill)
    {
        _ = drill.Page(Everywhere).Says("stop the nodes, copy their data directories to one machine");
        await Task.WhenAll(drill.Hosts.Select(host => host.StopAsync()));
        return await RecoveryProcedures.CollectAsync(drill, drill.Voters);
    }

    /// <summary>Corrupts an entry in the log of each voter, and waits until all of them wait for a rebuild.</summary>
    /// <returns>The name and the intact content of each one's segment.</returns>
    private static async Task<Dictionary<Host, (string Name, byte[] Bytes)>> CorruptAllAsync(
        Drill drill,
        bool isSameEntry
    )
    {
        await drill.Rows.WriteAsync();
        List<string> markers = [];
        foreach (var _ in drill.Voters)
        {
            markers.Add(isSameEntry && markers is [var only, ..] ? only : await MarkAsync(drill));
        }

        await drill.Rows.WriteAsync();
        await Task.WhenAll(drill.Voters.Select(drill.Rows.CheckReplicaAsync));
        await Task.WhenAll(drill.Voters.Select(voter => voter.KillAsync()));
        var intact = drill
            .Voters.Zip(markers)
            .ToDictionary(one => one.First, one => Corrupt(drill, one.First, one.Second));
        drill.Voters.ForEach(voter => voter.Start());
        foreach (var voter in drill.Voters)
        {
            await drill.ReportsAsync(
                voter,
                drill.Page(Everywhere).Says("`rebuilding`"),
                status =>
                    status.TryGetProperty("rebuilding", out var rebuilding)
                    && rebuilding.ValueKind is not (JsonValueKind.Null or JsonValueKind.False)
            );
        }

        return intact;
    }

    /// <summary>Writes a row outside the ledger, with a value by which its log entry can be found.</summary>
    private static async Task<string> MarkAsync(Drill drill)
    {
        // An attempt that fails may leave an entry too, so each has its own value.
        var marker = "";
        await drill.UntilAsync(
            "the marker is written",
            async () =>
            {
                marker = Guid.NewGuid().ToString("n");
                return (await drill.Api.SendAsync(drill.AnyVoter, "PUT", "/v1/kv/marker", $"\"{marker}\"")).Problem;
            }
        );
        return marker;
    }

    private static (string Name, byte[] Bytes) Corrupt(Drill drill, Host host, string marker)
    {
        foreach (var segment in new DirectoryInfo(host.PathOf($"{host.Data}/log")).GetFiles())
        {
            var bytes = File.ReadAllBytes(segment.FullName);
            if (bytes.AsSpan().LastIndexOf(Encoding.ASCII.GetBytes(marker)) is >= 0 and var at)
            {
                drill.Note($"byte {at} of {host}'s log segment {segment.Name} is corrupt");
                using var file = File.OpenHandle(segment.FullName, FileMode.Open, FileAccess.Write);
                RandomAccess.Write(file, [(byte)~bytes[at]], at);
                return (segment.Name, bytes);
            }
        }

        throw new HarnessException($"the log of {host} has no entry with {marker}");
    }
}
