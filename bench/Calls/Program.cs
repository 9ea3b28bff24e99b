using System.CommandLine;
using RaftCluster.Bench.Calls;

var repeat = new Option<int>("--repeat") { Description = "How often each freezes.", DefaultValueFactory = _ => 10 };
var node = new Option<string?>("--node") { Description = "The node's program. Default: that of this build." };
var report = new Option<string[]>("--report")
{
    Description = "Only calls the nodes at these URLs, and prints each call, for 'bench gaps'.",
    AllowMultipleArgumentsPerToken = true,
};
var nearest = new Option<string?>("--nearest") { Description = "Only reads near this URL, for 'bench replicas'." };
var command = new RootCommand("Measures how long each kind of call of the .NET client stalls when a node freezes.")
{
    repeat,
    node,
    report,
    nearest,
};
command.SetAction(
    async (parsed, cancellationToken) =>
    {
        if (parsed.GetValue(report) is [_, ..] urls)
        {
            await ReportRun.RunAsync([.. urls.Select(url => new Uri(url))], cancellationToken);
            return 0;
        }

        if (parsed.GetValue(nearest) is { } endpoint)
        {
            await NearestRun.RunAsync(new Uri(endpoint), cancellationToken);
            return 0;
        }

        if (parsed.GetValue(repeat) < 1 || OperatingSystem.IsWindows())
        {
            await Console.Error.WriteLineAsync(
                "--repeat is at least 1, and nodes freeze only by Unix's signals.",
                CancellationToken.None
            );
            return 2;
        }

        await FreezeRun.RunAsync(parsed.GetValue(node), parsed.GetValue(repeat), cancellationToken);
        return 0;
    }
);
return await command.Parse(args).InvokeAsync();
