using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The examples of the client's README and API documentation, which <c>ClientExampleTests</c> runs.</summary>
internal static class ClientExamples
{
    internal static async Task EnsureSchemaAsync(RaftClusterClient client)
    {
        #region define
        await client.Tables.EnsureSchemaAsync("users", new TableDefinition
        {
            Columns =
            [
                new Column("name", ColumnType.Text),
                new Column("email", ColumnType.Text).OrNull(),
                new Column("logins", ColumnType.Number).WithDefault(0),
                Column.Time("since").WithDefault("\"now\""),
            ],
        });
        #endregion
    }

    internal static async Task StartAsync(string first, string second)
    {
        #region start
        using var client = new RaftClusterClient(new Uri(/*"http://127.0.0.1:8001"*/first/**/), new Uri(/*"http://127.0.0.1:8002"*/second/**/));
        await client.PutAsync("config/web", """{"port":80}"""u8.ToArray());
        await client.Tables.EnsureSchemaAsync("users", new TableDefinition
        {
            Columns = [new Column("name", ColumnType.Text), new Column("logins", ColumnType.Number)],
        });
        var users = client.Table<User>("users");
        var made = await users.InsertAsync(new User("Ada", Logins: 0));
        await client.Transaction().If(users.Rows[made.Key].Exists()).Then(RowAddress.Kv("users/count").Add(1)).CommitAsync();
        #endregion
    }

    internal static async Task<InsertResult> RowsAsync(RaftClusterClient client)
    {
        #region rows
        var users = client.Table<User>("users");
        var made = await users.InsertAsync(new User("Ada", Logins: 0));
        var query = new RangeQuery { Where = [Filter.Number("logins", Comparison.Less, 10)] };
        await foreach (var row in users.ListAsync(query))
        {
            Console.WriteLine($"{row.Key}: {row.Value.Name}");
        }
        #endregion
        return made;
    }

    internal static async Task FollowAsync(
        RaftClusterClient client,
        FeedCursor? saved,
        Func<ChangeEvent, FeedCursor?, Task> ApplyAsync,
        CancellationToken stopping)
    {
        #region follow
        var feed = client.Follow(new FeedQuery { Cursor = saved, Prefix = "config/", WithProgress = true });
        await foreach (var change in feed.WithCancellation(stopping))
        {
            await ApplyAsync(change, feed.Cursor); // Store its text, which FeedCursor.Parse reads.
        }
        #endregion
    }

    internal static async Task TransferAsync(RaftClusterClient client)
    {
        #region transfer
        var from = RowAddress.In("accounts", "ada");
        var to = RowAddress.In("accounts", "ben");
        var taken = from.Add(-5, "balance");
        var result = await client.Transaction()
            .If(from.Column("balance", Comparison.GreaterOrEqual, 5))
            .Then(taken, to.Add(5, "balance"))
            .CommitAsync();
        Console.WriteLine(result.Succeeded ? $"Ada has {result.Of(taken).Value} left." : "Ada has less than 5.");
        #endregion
    }

    internal static async Task LeaseAsync(RaftClusterClient client, Func<CancellationToken, Task> ServeAsync)
    {
        #region lease
        await using var lease = await client.Leases.HoldAsync(TimeSpan.FromSeconds(10));
        await client.PutAsync("services/web/1", "10.0.0.7:80"u8.ToArray(), new() { Lease = lease.Id });
        await ServeAsync(lease.Lost);
        #endregion
    }

    internal static async Task LockAsync(RaftClusterClient client)
    {
        #region lock
        await using var held = await client.Locks.AcquireAsync("jobs/nightly");
        // The fence rejects this write if the lock has expired, for example during a long pause.
        await client.PutAsync("jobs/nightly/state", "running"u8.ToArray(), new() { Fences = [held.Fence] }, held.Lost);
        #endregion
    }

    internal static async Task ConflictsAsync(RaftClusterClient client)
    {
        #region conflicts
        await foreach (var conflict in client.Conflicts.ListAsync("carts"))
        {
            await client.Conflicts.ResolveAsync<Cart>(
                "carts", conflict.Key,
                carts => new Cart([.. carts.SelectMany(cart => cart.Items).Distinct()]));
        }
        #endregion
    }

    internal static async Task GatherAsync(Uri node, IEnumerable<Reading> readings)
    {
        #region gather
        using var client = new RaftClusterClient(new RaftClusterOptions { Endpoints = [node], GatherWrites = true });
        await Task.WhenAll(readings.Select(reading => client.PutAsync($"readings/{reading.Sensor}", reading.Value)));
        #endregion
    }

    internal static async Task<string?> SecureAsync(Uri node, string ca, string token)
    {
        #region secure
        using var client = new RaftClusterClient(new RaftClusterOptions { Endpoints = [node], AuthoritiesFile = /*"ca.crt"*/ca/**/, TokenFile = /*"billing.token"*/token/**/ });
        #endregion
        await client.PutAsync("port", "80"u8.ToArray());
        return (await client.GetAsync("port")).Row?.Text;
    }

    internal static async Task ElectionAsync(
        RaftClusterClient client,
        Func<Fence, CancellationToken, Task> ScheduleAsync,
        CancellationToken stopping)
    {
        #region election
        while (!stopping.IsCancellationRequested)
        {
            await using var lead = await client.Elections.CampaignAsync(
                "scheduler", "10.0.0.7:80", cancellation: stopping);
            await ScheduleAsync(lead.Fence, lead.Lost);
        }
        #endregion
    }

    internal static void Services(IServiceCollection services, string node)
    {
        #region services
        services.AddRaftCluster(settings => settings.Endpoints.Add(/*"http://10.0.0.1:8001"*/node/**/));
        services.AddRaftCluster("billing", settings => settings.Endpoints.Add(/*"http://10.1.0.1:8001"*/node/**/));
        services.AddHealthChecks().AddRaftCluster().AddRaftCluster(client: "billing");
        #endregion
    }
}

internal sealed record Reading(string Sensor, byte[] Value);

#region types
internal sealed record User(string Name, int Logins);

internal sealed record Cart(IReadOnlyList<string> Items);
#endregion

#region context
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(User))]
[JsonSerializable(typeof(Cart))]
internal sealed partial class ExampleJson : JsonSerializerContext;
#endregion
