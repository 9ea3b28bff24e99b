using System.CommandLine;
using RaftCluster.Bench.Cache;

var seconds = new Option<int>("--seconds")
{
    Description = "How long each figure takes.",
    DefaultValueFactory = _ => 2,
};
var bytes = new Option<int>("--bytes") { Description = "The length of a value.", DefaultValueFactory = _ => 1024 };
var node = new Option<string?>("--node") { Description = "The node's program. Default: that of this build." };
var command = new RootCommand("Reads and writes through IDistributedCache, on RaftCluster and on Redis.")
{
    seconds,
    bytes,
    node,
};
command.SetAction(
    async (parsed, cancellationToken) =>
    {
        if (parsed.GetValue(seconds) < 1 || parsed.GetValue(bytes) < 0)
        {
            await Console.Error.WriteLineAsync(
                "--seconds is at least 1, and --bytes at least 0.",
                CancellationToken.None
            );
            return 2;
        }

        var run = new CacheRun(TimeSpan.FromSeconds(parsed.GetValue(seconds)), new byte[parsed.GetValue(bytes)]);
        return await run.RunAsync(parsed.GetValue(node), cancellationToken);
    }
);
return await command.Parse(args).InvokeAsync();
