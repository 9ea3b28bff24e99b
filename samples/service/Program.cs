using System.Globalization;
using System.Text;
using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using RaftCluster.Client;
using RaftCluster.Samples.Service;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Configuration.AddRaftCluster("config/shop");
builder.Services.AddRaftClusterCache();
builder.Services.AddRaftClusterLocks();
builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToRaftCluster("secrets/shop");
builder.Services.AddAuthentication().AddCookie();
builder.Services.AddHostedService<Reporter>();
builder.Services.AddHealthChecks().AddRaftCluster();

var app = builder.Build();
var whileInUse = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) };

app.MapHealthChecks("/health");
app.MapLogins();
app.MapProducts();
app.MapGet("/", (IConfiguration configuration) => configuration["Greeting"]);

app.MapPut(
    "/carts/{user}",
    (string user, string items, IDistributedCache cache, CancellationToken aborted) =>
        cache.SetStringAsync($"carts/{user}", items, whileInUse, aborted)
);
app.MapGet(
    "/carts/{user}",
    async (string user, IDistributedCache cache, CancellationToken aborted) =>
        await cache.GetStringAsync($"carts/{user}", aborted) is { } items ? Results.Text(items) : Results.NotFound()
);
app.MapDelete(
    "/carts/{user}",
    (string user, IDistributedCache cache, CancellationToken aborted) => cache.RemoveAsync($"carts/{user}", aborted)
);

// Invoice numbers have no gaps and no doubles, whichever instance gives them out.
app.MapPost(
    "/invoices",
    async (IDistributedLockProvider locks, RaftClusterClient client, CancellationToken aborted) =>
    {
        await using var held = await locks.AcquireLockAsync("shop/invoices", cancellationToken: aborted);
        var last = (await client.GetAsync("shop/invoices", cancellation: aborted)).Row?.Text ?? "0";
        var next = (long.Parse(last, CultureInfo.InvariantCulture) + 1).ToString(CultureInfo.InvariantCulture);
        try
        {
            var fenced = new WriteOptions { Fences = [held.GetFence()] };
            await client.PutAsync("shop/invoices", Encoding.UTF8.GetBytes(next), fenced, aborted);
            return Results.Text(next);
        }
        catch (FencedException)
        {
            // This process stood still for longer than the lock lives. Nothing was written, so the caller may ask
            // again.
            return Results.Conflict();
        }
    }
);

app.Run();
