using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using RaftCluster.Tests.Documentation;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The programs of the page on other languages run as they stand there.</summary>
[Long]
public sealed class LanguagesPageTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private protected override int Count => 1;

    [Theory]
    [InlineData("python", "python3 main.py")]
    [InlineData("js", "node main.mjs")]
    [InlineData("go", "go run main.go")]
    public async Task Program_passes_failing_nodes_with_a_row_and_a_transaction(string language, string command)
    {
        var words = command.Split(' ');
        var folders = Environment.GetEnvironmentVariable("PATH")!.Split(Path.PathSeparator);
        Assert.SkipUnless(folders.Any(folder => File.Exists(Path.Combine(folder, words[0]))), $"needs {words[0]}");
        var code = Page.Read("docs/develop/languages.md").CodeBlocks().Single(block => block.Language == language).Code;
        using var directory = new TemporaryFolder();
        words[^1] = directory.Sub(words[^1]);
        await File.WriteAllTextAsync(words[^1], code, TestContext.Current.CancellationToken);
        var keys = new ConcurrentQueue<string>();
        await using var proxy = await StartFailingProxyAsync(keys);
        var failing = $"http://127.0.0.1:{FreePorts.Find(1)[0]},{proxy.Urls.First()}/html,{proxy.Urls.First()}/json";

        var output = await Tool.RunAsync("env", [$"RAFT_ENDPOINTS={failing},{Cluster.Endpoints}", .. words]);

        Assert.Equal("""{"balance":105}""", output.Trim());
        Assert.NotEmpty(Assert.Single(keys.Take(2).Distinct()));
    }

    private static async Task<WebApplication> StartFailingProxyAsync(ConcurrentQueue<string> keys)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        var proxy = builder.Build();
        proxy.Run(http =>
        {
            keys.Enqueue(http.Request.Headers["Idempotency-Key"].ToString());
            http.Response.StatusCode = StatusCodes.Status502BadGateway;
            var isHtml = http.Request.Path.StartsWithSegments("/html", StringComparison.Ordinal);
            return http.Response.WriteAsync(
                isHtml ? "<html>502</html>" : """{"message":"down"}""",
                http.RequestAborted
            );
        });
        await proxy.StartAsync(TestContext.Current.CancellationToken);
        return proxy;
    }
}
