using System.Diagnostics;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Operations.Metrics;

namespace RaftCluster.Tests.Replica;

public sealed class SampleTests
{
    [Fact, Long]
    public async Task Task_list_goes_offline_is_killed_and_loses_nothing()
    {
        await using var node = await TestNode.LeaderAsync();
        using var folder = new StateMachine.TemporaryFolder();
        var built = new DirectoryInfo(AppContext.BaseDirectory);
        var program = Path.Combine(
            Repository.Root,
            "samples/tasks/bin",
            built.Parent!.Name,
            built.Name,
            "RaftCluster.Samples.Tasks.dll"
        );
        string[] arguments = [program, Path.Combine(folder.Path, "laptop.db"), node.Self.Url.ToString()];
        await node.SendAsync(
            "PUT",
            "/v1/tables/tasks",
            """
            {"conflicts":"merge","columns":[{"name":"title","type":"string"},
             {"name":"hours","type":"number","merge":"sum"},{"name":"done","type":"boolean"}]}
            """
        );
        await node.SendAsync("PUT", "/v1/tables/tasks/rows/ada/1", """{"title":"Tea","hours":0,"done":false}""");

        var offline = await TypeAsync([.. arguments, "--offline"], "sync", "hours 1 3", "title 1 Milk", "list");
        await node.SendAsync("PUT", "/v1/tables/tasks/rows/ada/1", """{"title":"Jam","hours":2,"done":false}""");
        var online = await TypeAsync([.. arguments, "--offline"], "sync", "list", "refused", "retry", "sync", "list");

        Assert.Equal(["[ ] 1: Milk, 3 h (pending)"], offline);
        Assert.Equal(
            ["[ ] 1: Jam, 5 h", """conflict: {"title":"Milk","hours":3,"done":false}""", "[ ] 1: Milk, 5 h"],
            online
        );
    }

    [Fact]
    public Task RxDB_syncs_over_a_lost_response_a_conflict_and_a_compaction() => RunRxDbAsync("stories.js");

    [Fact]
    public Task RxDB_loses_no_edit_that_nobody_contradicts() => RunRxDbAsync("model.js");

    [Fact]
    public Task RxDB_visits_no_note_that_only_waits() => RunRxDbAsync("backlog.js");

    [Fact, Long]
    public Task RxDB_keeps_prefixes_apart_and_resumes_a_download() => RunRxDbAsync("sharing.js");

    [Fact, Essential]
    public Task RxDB_sends_no_write_as_another_user() => RunRxDbAsync("users.js");

    [Fact, Essential]
    public Task RxDB_loses_no_edit_in_a_schema_migration() => RunRxDbAsync("migrations.js");

    private static async Task RunRxDbAsync(string script)
    {
        var package = Path.Combine(Repository.Root, "clients/typescript");
        Assert.SkipUnless(Directory.Exists($"{package}/dist"), "needs 'npm run build' in clients/typescript");
        Assert.SkipUnless(PrometheusTools.Has("node"), "needs Node.js");
        await using var node = await TestNode.LeaderAsync();
        using var test = Process.Start(
            new ProcessStartInfo("node", [$"{package}/test/rxdb/{script}", $"http://{node.Self.Url.Authority}"])
            {
                RedirectStandardError = true,
                RedirectStandardOutput = true,
            }
        )!;

        var complaints = await test.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await test.WaitForExitAsync(TestContext.Current.CancellationToken);

        Assert.True(test.ExitCode == 0, complaints);
    }

    /// <summary>Starts the task list, types commands, and kills it.</summary>
    /// <returns>What the commands printed.</returns>
    private static async Task<List<string>> TypeAsync(string[] arguments, params string[] commands)
    {
        using var app = Process.Start(
            new ProcessStartInfo("dotnet", arguments) { RedirectStandardInput = true, RedirectStandardOutput = true }
        )!;
        try
        {
            var printed = new List<string>();
            await app.StandardOutput.ReadLineAsync();
            foreach (var command in commands)
            {
                // A slow machine may outlast the client's patience, and a sync can be repeated.
                for (var (tries, line) = (0, (string?)null); line != "ok"; tries++)
                {
                    Assert.True(tries == 0 || (command == "sync" && tries < 10), line);
                    await app.StandardInput.WriteLineAsync(command);
                    while (
                        (line = await app.StandardOutput.ReadLineAsync() ?? "failed: it ended") != "ok"
                        && !line.StartsWith("failed", StringComparison.Ordinal)
                    )
                    {
                        printed.Add(line);
                    }
                }
            }

            return printed;
        }
        finally
        {
            app.Kill();
            await app.WaitForExitAsync();
        }
    }
}
