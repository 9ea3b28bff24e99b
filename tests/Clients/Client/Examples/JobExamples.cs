using System.Collections.Concurrent;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The examples of workers and of offline devices, which <c>JobExampleTests</c> runs.</summary>
internal static partial class JobExamples
{
    internal static async Task WorkAsync(RaftClusterClient client, Mailer mailer, CancellationToken stopping)
    {
        #region worker
        var jobs = client.Subscriptions["jobs"];
        await jobs.DefineAsync(new SubscriptionDefinition { Prefix = "jobs/", On = [ChangeKind.Insert] }, stopping);
        await foreach (var job in jobs.Take<Job>(cancellationToken: stopping))
        {
            if (!await mailer.TrySendAsync(job.Value, job.Lost))
            {
                job.Again(TimeSpan.FromMinutes(1), why: "the mail server is busy");
            }
        }
        #endregion
    }

    internal static async Task WorkInBatchesAsync(RaftClusterClient client, Warehouse warehouse, CancellationToken stopping)
    {
        #region batches
        await foreach (var batch in client.Subscriptions["orders"].TakeBatches<Order>(new TakeOptions { Most = 500 }, stopping))
        {
            await warehouse.InsertAsync(batch.Select(order => order.Value));
        }
        #endregion
    }

    internal static void AddWorker(WebApplicationBuilder builder, string node)
    {
        #region hostedworker
        builder.Services.AddRaftCluster(settings => settings.Endpoints.Add(/*"http://10.0.0.1:8001"*/node/**/));
        builder.Services.AddSubscriptionWorker<Job, SendMail>("jobs", new SubscriptionWorkerOptions
        {
            Concurrency = 8,
            Definition = new SubscriptionDefinition { Prefix = "jobs/", On = [ChangeKind.Insert] },
        });
        #endregion
    }

    internal static async Task EditOfflineAsync(RaftClusterClient client, string file)
    {
        #region offline
        await using var replica = await LocalReplica.OpenAsync(/*"app.db"*/file/**/, client, new ReplicaOptions { Scopes = ["tasks/ada/"] });
        var tasks = replica.Table("tasks", AppJson.Default.Job);
        await tasks.InsertAsync("ada/7", new Job("Buy milk", Hours: 0));      // on this disk, online or not
        var read = (await tasks.GetAsync("ada/7"))!;                          // Key, Value, IsPending
        await tasks.PatchAsync(read, read.Value with { Hours = 2 });          // or DeleteAsync(read)
        await replica.SyncAsync();                                            // waits for what also runs by itself
        foreach (var write in await replica.RefusedAsync())                   // Code, Detail, Rows
        {
            await write.RetryAsync(wins: true);                               // or DiscardAsync()
        }
        #endregion
    }

    internal static async Task UseReplicaAsync(string node, string file)
    {
        #region replica
        using var client = new RaftClusterClient(new Uri(/*"http://127.0.0.1:8001"*/node/**/));
        await using var replica = await LocalReplica.OpenAsync(/*"app.db"*/file/**/, client, new ReplicaOptions { Scopes = ["tasks/ada/"] });
        var tasks = replica.Table("tasks", AppJson.Default.Job);

        await tasks.InsertAsync("ada/7", new Job("Buy milk", Hours: 0));      // on this disk, online or not
        var read = (await tasks.GetAsync("ada/7"))!;
        await tasks.PatchAsync(read, read.Value with { Hours = 2 });          // the row that was read is the base
        await foreach (var row in tasks.ListAsync())
        {
            Console.WriteLine($"{row.Key} {row.Value} {row.IsPending}");
        }

        await replica.SyncAsync();
        foreach (var write in await replica.RefusedAsync())
        {
            await write.RetryAsync(wins: true);                               // or DiscardAsync()
        }
        #endregion
    }

    #region jobtypes
    internal sealed record Job(string Title, decimal Hours);

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(Job))]
    internal sealed partial class AppJson : JsonSerializerContext;
    #endregion

    #region handler
    internal sealed class SendMail(Mailer mailer) : ISubscriptionHandler<Job>
    {
        public Task HandleAsync(TakenEvent<Job> taken, CancellationToken cancellationToken) =>
            mailer.SendAsync(taken.Value, cancellationToken);
    }
    #endregion

    /// <summary>It is too busy for a job that takes any hours.</summary>
    internal sealed class Mailer
    {
        public ConcurrentQueue<string> Sent { get; } = new();

        public Task SendAsync(Job job, CancellationToken cancellation) => TrySendAsync(job, cancellation);

        public Task<bool> TrySendAsync(Job job, CancellationToken cancellation)
        {
            cancellation.ThrowIfCancellationRequested();
            if (job.Hours == 0)
            {
                Sent.Enqueue(job.Title);
            }

            return Task.FromResult(job.Hours == 0);
        }
    }

    internal sealed class Warehouse
    {
        public List<Order> Orders { get; } = [];

        public Task InsertAsync(IEnumerable<Order> orders)
        {
            Orders.AddRange(orders);
            return Task.CompletedTask;
        }
    }
}
