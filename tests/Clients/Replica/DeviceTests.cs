using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Replica;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Replica;

/// <summary>Tests of devices around one node, which has the table <c>tasks</c>.</summary>
public abstract class DeviceTests : IAsyncLifetime
{
    private readonly TemporaryFolder _folder = new();

    private protected DeviceTests() => Cluster = new() { Options = Configure };

    private protected RestorableNode Cluster { get; }

    private protected List<Device> Devices { get; } = [];

    private protected virtual string[] Admin => [];

    public async ValueTask InitializeAsync()
    {
        await Cluster.RestoreAsync(0);
        await WriteAsync("PUT", "/v1/tables/tasks", Device.Definition());
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var device in Devices)
        {
            await device.DisposeAsync();
        }

        await Cluster.DisposeAsync();
        _folder.Dispose();
        GC.SuppressFinalize(this);
    }

    private protected virtual NodeOptions Configure(NodeOptions options) => options with { MaxValue = 1 << 16 };

    private protected string NewPath() => Path.Combine(_folder.Path, $"{Guid.NewGuid():N}.db");

    private protected async Task<Device> DeviceAsync(ReplicaOptions? options = null, Device? copyOf = null)
    {
        var device = new Device(Cluster, NewPath());
        Devices.Add(device);
        device.Options = options ?? device.Options;
        if (copyOf is not null)
        {
            await copyOf.OpenAsync(copyTo: device.Path);
        }

        return await device.OpenAsync();
    }

    private protected async Task<Node.Http.Answer> WriteAsync(string verb, string target, string body = "")
    {
        var answer = await Cluster.SendAsync(verb, target, body, ["Content-Type: application/json", .. Admin]);
        Assert.True(answer.Status < 300, answer.Text);
        return answer;
    }

    private protected Task PutAsync(string key, string title, int hours = 0) =>
        WriteAsync("PUT", $"/v1/tables/tasks/rows/{key}", $$"""{"title":"{{title}}","hours":{{hours}}}""");

    private protected async Task CompactAsync() =>
        await WriteAsync("POST", "/v1/compact", $$"""{"revision":{{Cluster.Node.Store.Applied.Revision}}}""");

    private protected async Task<string> RowAsync(string key) =>
        (await Cluster.Node.GetAsync($"/v1/tables/tasks/rows/{key}", Admin)) is { Status: 200 } row ? row.Text : "none";
}
