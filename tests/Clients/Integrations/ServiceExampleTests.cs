using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

/// <summary>The examples of the packages for services, on a node.</summary>
public sealed class ServiceExampleTests : NodeTests
{
    private string[] Arguments =>
        [
            "--urls=http://127.0.0.1:0",
            "--hostBuilder:reloadConfigOnChange=false",
            "--Logging:LogLevel:Default=None",
            $"--RaftCluster:Endpoints={Url.AbsoluteUri}",
            "--RaftCluster:Timeout=00:04:00",
        ];

    [Fact]
    public async Task Service_with_all_packages_is_healthy_and_deletes_its_drafts()
    {
        await PutAsync("drafts/1", "");
        await using var app = ServiceExamples.All(Arguments).Build();

        await app.StartAsync(Cancellation);

        await AwaitHealthAsync(app.Services, checks: 1);
        await Eventually.HoldsAsync(
            "the draft is deleted",
            async () => (await Client.GetAsync("drafts/1", cancellation: Cancellation)).Row is null
        );
        await app.StopAsync(Cancellation);
    }

    [Fact]
    public async Task Each_client_has_its_health_check()
    {
        var services = new ServiceCollection().AddLogging();
        ClientExamples.Services(services, Url.AbsoluteUri);
        await using var provider = services.BuildServiceProvider();

        await AwaitHealthAsync(provider, checks: 2);
    }

    [Fact]
    public async Task Keys_of_data_protection_are_stored_under_their_prefix()
    {
        var builder = WebApplication.CreateBuilder(Arguments);
        ServiceExamples.Keys(builder);
        await using var app = builder.Build();

        var protector = app.Services.GetDataProtector("login");

        Assert.Equal("ada", protector.Unprotect(protector.Protect("ada")));
        Assert.NotEqual(0, await Client.CountAsync(new() { Prefix = "secrets/shop/" }, cancellation: Cancellation));
    }

    [Fact]
    public async Task Page_shows_a_row_of_the_configuration()
    {
        await PutAsync("config/app/Mail/Host", "smtp.example.com");

        Assert.Equal("smtp.example.com", await ServiceExamples.ConfigurationAsync(Arguments, GetPageAsync));
    }

    [Fact]
    public async Task Page_shows_what_it_has_cached() =>
        Assert.Equal("hello", await ServiceExamples.CacheAsync(Arguments, GetPageAsync));

    [Fact]
    public async Task Page_writes_under_a_lock_and_shows_the_fence()
    {
        var fence = await ServiceExamples.LocksAsync(Arguments, GetPageAsync);

        Assert.True(long.Parse(fence, CultureInfo.InvariantCulture) > 0);
        Assert.Equal("done", (await Client.GetAsync("jobs/nightly/state", cancellation: Cancellation)).Row?.Text);
    }

    [Fact, Long]
    public async Task Test_cluster_keeps_a_row_when_its_leader_is_killed() =>
        Assert.Equal("hello", await ServiceExamples.TestingAsync());

    private static async Task<string> GetPageAsync(WebApplication app)
    {
        await using (app)
        {
            await app.StartAsync(Cancellation);
            using var http = new HttpClient();
            var page = await http.GetStringAsync(new Uri(app.Urls.Single()), Cancellation);
            await app.StopAsync(Cancellation);
            return page;
        }
    }

    private static Task AwaitHealthAsync(IServiceProvider provider, int checks) =>
        Eventually.HoldsAsync(
            $"{checks} checks are healthy",
            async () =>
                await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation)
                    is { Status: HealthStatus.Healthy } report
                && report.Entries.Count == checks
        );
}
