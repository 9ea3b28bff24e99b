using System.Data.Common;
using RaftCluster.Client;
using RaftCluster.Samples.Tasks;

var isOnline = !args.Contains("--offline");
var words = args.Where(word => word != "--offline").ToArray();
var endpoints = words.Skip(1).Select(word => Uri.TryCreate(word, UriKind.Absolute, out var url) ? url : null).ToArray();
if (endpoints.Any(url => url?.Scheme is not ("http" or "https")) || words.Any(word => word.StartsWith('-')))
{
    Console.Error.WriteLine("usage: tasks [FILE [URL-OF-A-NODE...]] [--offline]");
    return 2;
}

var file = Path.GetFullPath(words.FirstOrDefault() ?? "data/laptop.db");
var folder = Directory.CreateDirectory(Path.GetDirectoryName(file)!).FullName;
using var node = endpoints.Length == 0 ? DemoNode.Start(folder) : null;
using var client = new RaftClusterClient(
    new RaftClusterOptions
    {
        Endpoints = endpoints.Length == 0 ? [DemoNode.Url] : [.. endpoints.OfType<Uri>()],
        Token = Environment.GetEnvironmentVariable("TASKS_TOKEN"),
    }
);
await using var list = new TaskList(file, client);
if (!await TryAsync(() => list.OpenAsync(isOnline)))
{
    return 1;
}

if (isOnline)
{
    // A real app leaves this to whoever runs the cluster.
    var patiently = new EnsureOptions { Patience = TimeSpan.FromSeconds(node is null ? 10 : 60) };
    await TryAsync(() => client.Tables.EnsureSchemaAsync("tasks", Job.Definition, patiently));
}

Console.WriteLine(TaskList.Help);
while (Console.ReadLine()?.Trim() is { } line and not "quit")
{
    if (await TryAsync(() => list.RunAsync(line)))
    {
        Console.WriteLine("ok");
    }
}

return 0;

static async Task<bool> TryAsync(Func<Task> action)
{
    try
    {
        await action();
        return true;
    }
    catch (Exception failure) when (failure is RaftClusterException or ArgumentException or IOException or DbException)
    {
        Console.WriteLine($"failed: {failure.Message}");
        return false;
    }
}
