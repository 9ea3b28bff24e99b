using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Integrations;

/// <summary>The manual's workers and offline devices, on a node.</summary>
public sealed class JobExampleTests : NodeTests
{
    private readonly JobExamples.Mailer _mailer = new();

    [Fact]
    public async Task Worker_finishes_one_job_and_delays_another()
    {
        await CreateTableAsync("work");

        await RunUntilAsync(
            stopping => JobExamples.WorkAsync(Client, _mailer, stopping),
            async () =>
            {
                await AwaitAsync("jobs", _ => true);
                await PutRowAsync("work", "jobs/1", """{"title":"Tea","hours":0}""");
                await PutRowAsync("work", "jobs/2", """{"title":"Jam","hours":1}""");
                await AwaitAsync("jobs", status => status is { Attempts.Delivered: 1, Retrying: 1 });
            }
        );

        Assert.Equal("Tea", Assert.Single(_mailer.Sent));
    }

    [Fact]
    public async Task Worker_of_batches_gets_each_order()
    {
        var warehouse = new JobExamples.Warehouse();
        await CreateTableAsync("orders");
        await Client.Subscriptions["orders"].DefineAsync(new SubscriptionDefinition { Table = "orders" }, Cancellation);
        await PutRowAsync("orders", "1", """{"customer":"ada","placed":"2030-01-31T12:00:00Z","total":5}""");
        await PutRowAsync("orders", "2", """{"customer":"ben","placed":"2030-01-31T12:00:00Z","total":7}""");

        await RunUntilAsync(
            stopping => JobExamples.WorkInBatchesAsync(Client, warehouse, stopping),
            () => AwaitAsync("orders", status => status is { Attempts.Delivered: 2 })
        );

        Assert.Equal(12m, warehouse.Orders.Sum(order => order.Total));
    }

    [Fact]
    public async Task Hosted_worker_defines_its_subscription_and_sends_a_mail()
    {
        await CreateTableAsync("work");
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddSingleton(_mailer);
        JobExamples.AddWorker(builder, Url.AbsoluteUri);
        await using var app = builder.Build();
        await app.StartAsync(Cancellation);

        await AwaitAsync("jobs", _ => true);
        await PutRowAsync("work", "jobs/1", """{"title":"Tea","hours":0}""");
        await AwaitAsync("jobs", status => status is { Attempts.Delivered: 1 });
        await app.StopAsync(Cancellation);

        Assert.Equal("Tea", Assert.Single(_mailer.Sent));
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Device_uploads_its_insert_and_its_patch(bool isOfPackage)
    {
        using var folder = new TemporaryFolder();
        await CreateTableAsync("tasks");

        await (
            isOfPackage
                ? JobExamples.UseReplicaAsync(Url.AbsoluteUri, folder.Sub("app.db"))
                : JobExamples.EditOfflineAsync(Client, folder.Sub("app.db"))
        );

        var stored = await Client.Table<JobExamples.Job>("tasks").GetAsync("ada/7", cancellation: Cancellation);
        Assert.Equal(new JobExamples.Job("Buy milk", 2), stored.Row?.Value);
    }

    private async Task CreateTableAsync(string name)
    {
        Leader.DateChanges();
        Assert.Equal(201, (await Leader.SendAsync("PUT", $"/v1/tables/{name}", "{}")).Status);
    }

    private async Task PutRowAsync(string table, string key, string json) =>
        Assert.Equal(201, (await Leader.SendAsync("PUT", $"/v1/tables/{table}/rows/{key}", json)).Status);

    private Task AwaitAsync(string subscription, Func<SubscriptionStatus, bool> holds) =>
        Eventually.HoldsAsync(
            $"the status of {subscription}",
            async () => await Client.Subscriptions[subscription].GetAsync(Cancellation) is { } status && holds(status)
        );
}
