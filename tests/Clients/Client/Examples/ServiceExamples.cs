using Medallion.Threading;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;
using RaftCluster.Testing;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The examples of the packages for services, which <c>ServiceExampleTests</c> runs.</summary>
internal static class ServiceExamples
{
    internal static WebApplicationBuilder All(string[] args)
    {
        #region all
        var builder = WebApplication.CreateBuilder(args);
        builder.Configuration.AddRaftCluster(/*"config/app"*/"config/app", source => source.KeepLocalCopy = false/**/);     // RaftCluster.Extensions.Configuration
        builder.Services.AddRaftClusterCache();                 // RaftCluster.Extensions.Caching
        builder.Services.AddRaftClusterLocks();                 // DistributedLock.RaftCluster
        builder.Services.AddHostedService<Cleaner>();           // runs on one instance at a time
        builder.Services.AddHealthChecks().AddRaftCluster();
        #endregion
        return builder;
    }

    internal static void Keys(WebApplicationBuilder builder)
    {
        #region keys
        builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToRaftCluster("secrets/shop");
        #endregion
    }

    internal static async Task<string> ConfigurationAsync(string[] args, Func<WebApplication, Task<string>> visit)
    {
        #region configuration
        var builder = WebApplication.CreateBuilder(args);
        builder.Configuration.AddRaftCluster(/*"config/app"*/"config/app", source => source.KeepLocalCopy = false/**/);
        var app = builder.Build();
        app.MapGet("/", (IConfiguration configuration) => configuration["Mail:Host"] ?? "not set");
        /*app.Run()*/return await visit(app)/**/;
        #endregion
    }

    internal static async Task<string> CacheAsync(string[] args, Func<WebApplication, Task<string>> visit)
    {
        #region cache
        var builder = WebApplication.CreateBuilder(args);
        builder.Services.AddRaftClusterCache();
        var app = builder.Build();
        app.MapGet("/", async (IDistributedCache cache) =>
        {
            var whileInUse = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) };
            await cache.SetStringAsync("greeting", "hello", whileInUse);
            return await cache.GetStringAsync("greeting");
        });
        /*app.Run()*/return await visit(app)/**/;
        #endregion
    }

    internal static async Task<string> LocksAsync(string[] args, Func<WebApplication, Task<string>> visit)
    {
        #region locks
        var builder = WebApplication.CreateBuilder(args);
        builder.Services.AddRaftClusterLocks();
        var app = builder.Build();
        app.MapGet("/", async (IDistributedLockProvider locks, RaftClusterClient client) =>
        {
            await using var held = await locks.AcquireLockAsync("jobs/nightly", TimeSpan.FromSeconds(30));
            await client.PutAsync("jobs/nightly/state", "done"u8.ToArray(), new() { Fences = [held.GetFence()] });
            return held.GetFence().Number;
        });
        /*app.Run()*/return await visit(app)/**/;
        #endregion
    }

    internal static async Task<string?> TestingAsync()
    {
        #region testing
        await using var cluster = await TestCluster.StartAsync(nodes: 3);
        await cluster.Client.PutAsync("greeting", "hello"u8.ToArray());
        var killed = await cluster.KillLeaderAsync();
        Console.WriteLine((await cluster.Client.GetAsync("greeting")).Row?.Text);
        await killed.RestartAsync();
        #endregion
        return (await cluster.Client.GetAsync("greeting")).Row?.Text;
    }

    internal static async Task PatchAsync(TableClient<User> users, InsertResult made)
    {
        #region patch
        await users.PatchAsync(made.Key, p => p.Set(x => x.Name, "Ada L.").Set(x => x.Logins, 0));
        #endregion
    }

    internal static async Task UpdateAsync(TableClient<User> users)
    {
        #region update
        await users.UpdateAsync("ada", user => user is null ? new("Ada", 1) : user with { Logins = user.Logins + 1 });
        #endregion
    }
}

#region cleaner
internal sealed class Cleaner(RaftClusterClient client) : SingleInstanceService(client, "cleaner")
{
    private readonly RaftClusterClient _client = client;

    protected override async Task RunAsync(Fence fence, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(/*TimeSpan.FromMinutes(1)*/TimeSpan.FromMilliseconds(50)/**/);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            await _client.DeletePrefixAsync("drafts/", new() { Fences = [fence] }, cancellationToken);
        }
    }
}
#endregion

#region substitute
internal sealed class EmptyCluster : RaftClusterClient
{
    public override Task<GetResult> GetAsync(
        string key, ReadOptions? options = null, CancellationToken cancellation = default) =>
        Task.FromResult(new GetResult(Row: null, new Source("n1", "n1", Revision: 1, Term: 1, Staleness: null)));
}
#endregion
