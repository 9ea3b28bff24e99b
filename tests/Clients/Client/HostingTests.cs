using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;

namespace RaftCluster.Tests.Client;

public sealed class HostingTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_is_made_once_and_others_by_their_names()
    {
        var services = new ServiceCollection();
        _ = services.AddRaftCluster(settings => settings.Endpoints.Add("http://n1:8001"));
        _ = services.AddRaftCluster("billing", settings => settings.Endpoints.Add("http://n2:8002"));
        await using var provider = services.BuildServiceProvider();

        var client = provider.GetRequiredService<RaftClusterClient>();
        var billing = provider.GetRequiredKeyedService<RaftClusterClient>("billing");

        Assert.Same(client, provider.GetRequiredService<RaftClusterClient>());
        Assert.Same(billing, provider.GetRequiredKeyedService<RaftClusterClient>("billing"));
        Assert.NotSame(client, billing);
    }

    [Fact]
    public async Task Settings_come_from_configuration()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        _ = builder.Configuration.AddInMemoryCollection(
            new Dictionary<string, string?>
            {
                ["Raft:Endpoints:0"] = "http://n1:8001",
                ["Raft:Endpoints:1"] = "http://n2:8002",
                ["Raft:Patience"] = "00:00:03",
                ["Raft:Consistency"] = "Session",
            }
        );
        _ = builder.Services.AddRaftCluster().BindConfiguration("Raft");
        using var host = builder.Build();
        await host.StartAsync(Cancellation);

        var settings = host.Services.GetRequiredService<IOptionsMonitor<RaftClusterSettings>>().CurrentValue;
        Assert.Equal(["http://n1:8001", "http://n2:8002"], settings.Endpoints);
        Assert.Equal((TimeSpan.FromSeconds(3), Consistency.Session), (settings.Patience, settings.Consistency));
        await host.StopAsync(Cancellation);
    }

    [Fact]
    public async Task Wrong_settings_stop_the_host_at_its_start_and_all_are_named()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        _ = builder.Services.AddRaftCluster(
            "billing",
            settings =>
            {
                settings.Endpoints.Add("n1:8001");
                settings.Patience = TimeSpan.Zero;
                settings.Consistency = Consistency.Bounded;
            }
        );
        using var host = builder.Build();

        var wrong = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Cancellation));

        Assert.Contains(
            wrong.Failures,
            failure => failure.Contains("'n1:8001' is not an endpoint", StringComparison.Ordinal)
        );
        Assert.Contains(wrong.Failures, failure => failure.Contains("Patience", StringComparison.Ordinal));
        Assert.Contains(wrong.Failures, failure => failure.Contains("Consistency", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_cluster_without_endpoints_is_named_too()
    {
        var services = new ServiceCollection();
        _ = services.AddRaftCluster();
        await using var provider = services.BuildServiceProvider();

        var wrong = Assert.Throws<OptionsValidationException>(provider.GetRequiredService<RaftClusterClient>);

        Assert.Contains("names no node", wrong.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Health_is_good_with_a_majority_degraded_alone_and_else_as_configured()
    {
        var node = await FakeNode.StartAsync();
        await using var provider = Checked(node.Url);
        var checks = provider.GetRequiredService<HealthCheckService>();

        _ = node.On("GET", "/v1/kv/health", 404, "", ("Raft-Revision", "7"));
        var healthy = await checks.CheckHealthAsync(Cancellation);
        Assert.Equal((HealthStatus.Healthy, 7L), (healthy.Status, healthy.Entries["raftcluster"].Data["revision"]));

        _ = node.Respond(
            "GET",
            "/v1/kv/health",
            asked =>
                asked.Headers["Raft-Consistency"] == "local"
                    ? (404, "", [])
                    : (
                        503,
                        """{"code":"no-leader","outcome":"not-applied","retryable":false}""",
                        [("Content-Type", "application/problem+json")]
                    )
        );
        var degraded = await checks.CheckHealthAsync(Cancellation);
        Assert.Equal(HealthStatus.Degraded, degraded.Status);
        Assert.Contains("no-leader", degraded.Entries["raftcluster"].Description, StringComparison.Ordinal);

        await node.DisposeAsync();
        Assert.Equal(HealthStatus.Unhealthy, (await checks.CheckHealthAsync(Cancellation)).Status);
    }

    [Fact]
    public async Task Health_check_asks_both_questions_at_once_within_a_probes_second()
    {
        using var script = new Script();
        var time = new VirtualTime();
        _ = script.Afterwards(_ =>
            throw new HttpRequestException(HttpRequestError.ConnectionError, "Connection refused")
        );
        using var client = script.Client(time);
        var services = new ServiceCollection();
        _ = services.AddLogging().AddSingleton(client).AddHealthChecks().AddRaftCluster();
        await using var provider = services.BuildServiceProvider();

        var report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation);

        Assert.Equal(HealthStatus.Unhealthy, report.Status);
        Assert.Contains(script.Requests, asked => asked.Header("Raft-Consistency") == "local");
        // Both wait on one clock here, each for less than a second.
        Assert.InRange(time.Now, TimeSpan.Zero, TimeSpan.FromSeconds(1.9));
    }

    [Fact]
    public async Task A_token_that_changes_in_the_configuration_counts_at_once()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/kv/a", 404);
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        _ = builder.Configuration.AddInMemoryCollection(
            new Dictionary<string, string?>
            {
                ["Raft:Endpoints:0"] = node.Url,
                ["Raft:Token"] = "a.old",
                ["Raft:SilenceTimeout"] = "00:04:00",
            }
        );
        _ = builder.Services.AddRaftCluster().BindConfiguration("Raft");
        using var host = builder.Build();
        var client = host.Services.GetRequiredService<RaftClusterClient>();

        _ = await client.GetAsync("a", cancellation: Cancellation);
        var configuration = (IConfigurationRoot)host.Services.GetRequiredService<IConfiguration>();
        configuration["Raft:Token"] = "a.new";
        configuration.Reload();
        _ = await client.GetAsync("a", cancellation: Cancellation);

        Assert.Equal(["Bearer a.old", "Bearer a.new"], node.Requests.Select(asked => asked.Headers["Authorization"]));
    }

    [Fact]
    public void Bare_number_read_as_days_is_reported_with_the_seconds_meant()
    {
        var settings = new RaftClusterSettings
        {
            Patience = TimeSpan.Parse("30", System.Globalization.CultureInfo.InvariantCulture),
        };
        settings.Endpoints.Add("http://n1:8001");

        // It has always been taken, so a service that has it goes on.
        Assert.True(new SettingsValidation().Validate(null, settings).Succeeded);
        Assert.Equal(["Patience is 30 days; 30 seconds are written 00:00:30"], SettingsTimes.Warnings(settings));
        Assert.Equal(SettingsTimes.MaxDuration, settings.ToUncheckedOptions().Patience);

        settings.ConnectTimeout = TimeSpan.FromDays(30);
        Assert.Contains(
            "ConnectTimeout is 30 days; 30 seconds are written 00:00:30",
            new SettingsValidation().Validate(null, settings).FailureMessage,
            StringComparison.Ordinal
        );
    }

    private static ServiceProvider Checked(string url)
    {
        var services = new ServiceCollection();
        _ = services.AddLogging();
        _ = services.AddRaftCluster(settings =>
        {
            settings.Endpoints.Add(url);
            settings.Time = new VirtualTime();
        });

        // A check's reads share the jumping clock, so a few pauses of one would use up a short timeout of the other.
        _ = services.AddHealthChecks().AddRaftCluster(timeout: TimeSpan.FromMinutes(1));
        return services.BuildServiceProvider();
    }
}
