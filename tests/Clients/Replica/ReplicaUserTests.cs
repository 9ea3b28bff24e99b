using Microsoft.Data.Sqlite;
using RaftCluster.Client;
using RaftCluster.Replica;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Replica;

/// <summary>A replica's file belongs to one user. All may write every row, so only the replica can refuse.</summary>
public sealed class ReplicaUserTests : SignInFixture
{
    private const string Rules = "{'rules':[{'role':'write'}]}";

    private static readonly Job _tea = new("Tea");

    // The signed-in user; null while the identity provider is down.
    private volatile string? _user = "ada";

    private RaftClusterOptions Options => new() { Endpoints = [Leader.Self.Url], Patience = TimeSpan.FromMinutes(2) };

    [Theory]
    [InlineData("RenewToken")]
    [InlineData("TokenProvider")]
    public async Task Writes_wait_from_a_sign_out_until_their_user_is_back(string source)
    {
        await DefineAsync(Rules);
        using var folder = new TemporaryFolder();
        using var client = Open(source);
        await using var replica = await OpenAsync(folder, client);
        await InsertAsync(replica, "1");

        _user = "ben";
        client.ForgetToken();

        Assert.Contains("'ada'", replica.Status.WaitReason, StringComparison.Ordinal);
        await AssertPausedAsync(replica);

        _user = "ada";
        client.ForgetToken();

        await AssertUploadedAsync(replica);
    }

    [Theory]
    [InlineData("RenewToken")]
    [InlineData("TokenProvider")]
    [InlineData("Token")]
    [InlineData("As")]
    public async Task File_that_never_synced_keeps_its_user_after_a_restart(string source)
    {
        await DefineAsync(Rules);
        using var folder = new TemporaryFolder();

        await RunAsync(folder, source, "ada", replica => InsertAsync(replica, "1"));
        await RunAsync(folder, source, "ben", AssertPausedAsync);
        await RunAsync(folder, source, "ada", AssertUploadedAsync);
    }

    [Fact]
    public async Task File_without_the_table_for_its_user_adopts_the_first_one()
    {
        await DefineAsync(Rules);
        using var folder = new TemporaryFolder();
        await RunAsync(folder, "Token", "eve", replica => InsertAsync(replica, "0"));
        using (var connection = new SqliteConnection($"Data Source={folder.Sub("app.db")};Pooling=false"))
        {
            await connection.OpenAsync(Cancellation);
            using var command = connection.CreateCommand();
            command.CommandText = "DROP TABLE owner";
            await command.ExecuteNonQueryAsync(Cancellation);
        }

        await RunAsync(folder, "RenewToken", "ada", replica => replica.SyncAsync(Cancellation));

        await ExpectAsync(200, "GET /v1/tables/notes/rows/0");
        await RunAsync(folder, "RenewToken", "eve", replica => AssertRefusedAsync(replica.SyncAsync(Cancellation)));
    }

    [Fact]
    public async Task Offline_device_takes_writes_without_a_token()
    {
        await DefineAsync(Rules);
        using var folder = new TemporaryFolder();
        await RunAsync(folder, "RenewToken", "ada", replica => replica.SyncAsync(Cancellation));

        await RunAsync(folder, "RenewToken", user: null, replica => InsertAsync(replica, "1"));

        await RunAsync(folder, "RenewToken", "ada", AssertUploadedAsync);
    }

    [Fact]
    public async Task Sign_out_stops_a_replica_whose_token_is_not_a_JWT()
    {
        await DefineAsync(Rules);
        using var folder = new TemporaryFolder();
        var token = "ada.secret";
        using var client = new RaftClusterClient(Options with { RenewToken = (_, _) => new(token) });
        await using var replica = await OpenAsync(folder, client);
        await InsertAsync(replica, "1");

        token = Admin;
        client.ForgetToken();

        await AssertPausedAsync(replica);
    }

    private static Task<LocalReplica> OpenAsync(TemporaryFolder folder, RaftClusterClient client) =>
        LocalReplica.OpenAsync(
            folder.Sub("app.db"),
            client,
            new() { Scopes = ["notes"], AutoSync = false },
            Cancellation
        );

    private static Task InsertAsync(LocalReplica replica, string key) =>
        replica.Table("notes", DeviceJson.Default.Job).InsertAsync(key, _tea, Cancellation);

    private static async Task AssertRefusedAsync(Task work) =>
        Assert.Equal("unauthenticated", (await Assert.ThrowsAsync<RaftClusterException>(() => work)).Code);

    /// <summary>One run of the app.</summary>
    private async Task RunAsync(TemporaryFolder folder, string source, string? user, Func<LocalReplica, Task> act)
    {
        _user = user;
        using var client = Open(source);
        await using var replica = await OpenAsync(folder, source == "As" ? client.As(CurrentJwt()) : client);
        await act(replica);
    }

    private RaftClusterClient Open(string source) =>
        new(
            source switch
            {
                "RenewToken" => Options with { RenewToken = (_, _) => new(CurrentJwt()) },
                "TokenProvider" => Options with { TokenProvider = _ => new(CurrentJwt()) },
                "Token" => Options with { Token = CurrentJwt() },
                _ => Options,
            }
        );

    private string CurrentJwt() => _user is { } user ? Jwt($"{{'sub':'{user}'}}") : throw new IOException("offline");

    /// <summary>The pending write is not uploaded, and no other is added.</summary>
    private async Task AssertPausedAsync(LocalReplica replica)
    {
        await AssertRefusedAsync(replica.SyncAsync(Cancellation));
        await AssertRefusedAsync(InsertAsync(replica, "2"));

        Assert.Equal(1, replica.Status.PendingWrites);
        Assert.NotNull(replica.Status.WaitReason);
        await ExpectAsync(404, "GET /v1/tables/notes/rows/1");
    }

    private async Task AssertUploadedAsync(LocalReplica replica)
    {
        await replica.SyncAsync(Cancellation);

        Assert.Equal(0, replica.Status.PendingWrites);
        Assert.Null(replica.Status.WaitReason);
        await ExpectAsync(200, "GET /v1/tables/notes/rows/1");
    }
}
