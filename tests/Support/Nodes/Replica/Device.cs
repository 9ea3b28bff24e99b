using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Replica;

internal sealed record Job(string Title, decimal Hours = 0)
{
    public string[] Tags { get; init; } = [];
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Job))]
[JsonSerializable(typeof(System.Text.Json.Nodes.JsonObject))]
internal sealed partial class DeviceJson : JsonSerializerContext;

/// <summary>An app with a replica of the table <c>tasks</c>, which syncs only when it is told.</summary>
internal sealed class Device : IAsyncDisposable
{
    public const string Columns = """
        {"name":"title","type":"string"},{"name":"hours","type":"number","merge":"sum"},
        {"name":"tags","type":"array","merge":"set","default":[]}
        """;

    public Device(RestorableNode node, string path)
    {
        (Wire, Path) = (new Wire(node), path);
        Client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [node.Node.Self.Url],
                Handler = Wire,
                FollowLeader = false,
                Patience = TimeSpan.FromMinutes(2),
                // Tests count the bytes on the wire, so a slow read must not be sent twice.
                SilenceTimeout = Timeout.InfiniteTimeSpan,
                TokenProvider = _ => new(Token),
            }
        );
    }

    public Wire Wire { get; }

    public string Path { get; }

    public RaftClusterClient Client { get; }

    public string? Token { get; set; }

    public ReplicaOptions Options { get; set; } = new() { Scopes = ["tasks"], AutoSync = false };

    public LocalReplica Replica { get; private set; } = null!;

    public ReplicaTable<Job> Tasks => Replica.Table("tasks", DeviceJson.Default.Job);

    public static string Definition(string more = "") => $$"""{"conflicts":"merge","columns":[{{Columns}}{{more}}]}""";

    /// <summary>Opens the file, anew if it is open. It can be copied in between.</summary>
    public async Task<Device> OpenAsync(string? copyTo = null)
    {
        await (Replica?.DisposeAsync() ?? default);
        if (copyTo is not null)
        {
            File.Copy(Path, copyTo);
        }

        Replica = await LocalReplica.OpenAsync(Path, Client, Options);
        return this;
    }

    public async Task ChangeAsync(string key, Func<Job, Job> change)
    {
        var read = (await Tasks.GetAsync(key))!;
        await Tasks.PatchAsync(read, change(read.Value));
    }

    /// <summary>Syncs over a link that may fail.</summary>
    public async Task SyncAsync(Link link = Link.Up)
    {
        Wire.Link = link;
        try
        {
            await Replica.SyncAsync();
        }
        catch (LinkDownException) when (link != Link.Up) { }

        Wire.Link = Link.Up;
    }

    /// <summary>All rows, as <c>key=title/hours</c>, with a star while they are pending.</summary>
    public async Task<string> ShowAsync() =>
        string.Join(
            ' ',
            await Tasks
                .ListAsync()
                .Select(row => $"{row.Key}={row.Value.Title}/{row.Value.Hours}{(row.IsPending ? "*" : "")}")
                .ToListAsync()
        );

    /// <summary>The refused writes, as <c>code:key</c>.</summary>
    public async Task<string> RefusedAsync() =>
        string.Join(' ', (await Replica.RefusedAsync()).Select(write => $"{write.Code}:{write.Rows[0].Key}"));

    public async ValueTask DisposeAsync()
    {
        await (Replica?.DisposeAsync() ?? default);
        Client.Dispose();
        Wire.Dispose();
    }
}
