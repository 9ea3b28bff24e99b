using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Replica;

public sealed class ReplicaTokenTests : DeviceTests
{
    private const string Secret = "an-administrators-token-of-the-file";

    private protected override string[] Admin => [$"Authorization: Bearer {Secret}"];

    [Fact]
    public async Task Revoked_token_loses_nothing_and_a_new_one_goes_on()
    {
        var ada = await DeviceAsync(new() { Scopes = ["tasks/ada/"], AutoSync = false });
        ada.Token = await TokenAsync("first");
        await ada.Tasks.InsertAsync("ada/1", new Job("Tea", 1));
        await ada.Tasks.InsertAsync("bob/1", new Job("Rum"));
        await ada.SyncAsync();
        await ada.ChangeAsync("ada/1", job => job with { Hours = 2 });
        await ada.SyncAsync(Link.LosesUploadAnswers);
        await WriteAsync("DELETE", "/v1/tokens/first");

        Assert.Equal("unauthenticated", (await Assert.ThrowsAsync<RaftClusterException>(() => ada.SyncAsync())).Code);
        Assert.Equal(1, ada.Replica.Status.PendingWrites);
        ada.Token = await TokenAsync("second");
        await ada.SyncAsync();

        Assert.Equal(("ada/1=Tea/2", "forbidden:bob/1"), (await ada.ShowAsync(), await ada.RefusedAsync()));
        Assert.Null(ada.Replica.Status.Error);
    }

    [Fact]
    public async Task Outcomes_count_against_their_token_until_devices_are_forgotten()
    {
        var (ada, bob) = (await TokenAsync("ada"), await TokenAsync("bob"));
        var stored = 0;
        while ((await UploadAsync(ada, $"d{stored}", 1, refusals: 1000)).Status != 507)
        {
            Assert.InRange(++stored, 1, 64);
        }

        // Short outcomes and other tokens go on, and a device's next upload frees its bytes.
        Assert.Equal(200, (await UploadAsync(ada, "short", 1, refusals: 1)).Status);
        Assert.Equal(200, (await UploadAsync(bob, "other", 1, refusals: 1000)).Status);
        Assert.Equal(200, (await UploadAsync(bob, "d0", 2, refusals: 0)).Status);
        Assert.Equal(200, (await UploadAsync(ada, "next", 1, refusals: 1000)).Status);

        var admin = await DeviceAsync();
        admin.Token = Secret;
        var devices = await admin.Client.Devices.ListAsync().ToListAsync();
        Assert.Equal(stored + 1, devices.Count(one => one.Token == "ada"));
        Assert.Equal(2, devices.Count(one => one.Token == "bob"));
        foreach (var device in devices)
        {
            Assert.True(await admin.Client.Devices.ForgetAsync(device.Key));
        }

        Assert.False(await admin.Client.Devices.ForgetAsync(devices[0].Key));
        var left = await Cluster.SendAsync("GET", "/v1/tables/$devices/rows?count=true", "", Admin);
        Assert.Equal(0, left.Json.GetProperty("count").GetInt32());
    }

    private Task<Answer> UploadAsync(string? token, string device, int number, int refusals)
    {
        var writes = Enumerable
            .Range(0, refusals)
            .Select(id => $$"""{"id":"{{id}}","rows":[{"table":"tasks","key":"eve/1","value":{} }]}""");
        var body = $$"""{"device":"{{device}}","number":{{number}},"writes":[{{string.Join(',', writes)}}]}""";
        return Cluster.SendAsync("POST", "/v1/uploads", body, $"Authorization: Bearer {token}");
    }

    private protected override NodeOptions Configure(NodeOptions options)
    {
        var file = NewPath();
        File.WriteAllText(file, Secret);
        return options with
        {
            Security = new NodeSecurity(null, AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance)),
        };
    }

    private async Task<string?> TokenAsync(string name) =>
        (await WriteAsync("PUT", $"/v1/tokens/{name}", """{"role":"write","on":["tasks/ada/"]}"""))
            .Json.GetProperty("token")
            .GetString();
}
