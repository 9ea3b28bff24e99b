using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The sites <c>eu</c> and <c>us</c>, which require tokens. The home of their table is <c>eu</c>.</summary>
internal sealed class GuardedSites : IAsyncDisposable
{
    public const string Admin = $"Authorization: Bearer {Secret}";

    private const string Secret = "an-administrators-token-of-the-file";

    private readonly string _directory = Directory.CreateTempSubdirectory("raft-guarded-sites-").FullName;

    public TestNode Eu { get; private set; } = null!;

    public TestNode Us { get; private set; } = null!;

    /// <summary>The options with which <c>raftctl</c> is an administrator at both sites.</summary>
    public string AsAdmin => $"--token-file {AdminFile} --their-token-file {AdminFile}";

    public string AdminFile => Path.Combine(_directory, "admin");

    /// <summary>Returns when <c>us</c> has forwarded the row <c>k</c>, which is <c>{"n":0}</c>.</summary>
    public static async Task<GuardedSites> StartAsync()
    {
        var sites = new GuardedSites();
        await File.WriteAllTextAsync(sites.AdminFile, Secret, TestContext.Current.CancellationToken);
        var eu = sites.Eu = await sites.StartSiteAsync("eu");
        var us = sites.Us = await sites.StartSiteAsync("us");
        foreach (var (site, name) in new[] { (eu, "us"), (us, "eu") })
        {
            await File.WriteAllTextAsync(
                Path.Combine(sites._directory, name),
                $"{OwnOf(site).Name} {await CreateTokenAsync(site, name, """{"role":"site"}""")}",
                TestContext.Current.CancellationToken
            );
        }

        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", Admin);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us), Admin);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu), Admin);
        await UntilAsync(async () =>
            (await us.SendAsync("PUT", $"{Table}/rows/k", """{"n":0}""", Admin, "Raft-Wait: 60s")).Status < 300
        );
        return sites;
    }

    public static async Task<string> CreateTokenAsync(TestNode site, string name, string terms) =>
        (await site.SendAsync("PUT", $"/v1/tokens/{name}", terms, Admin, "Raft-Wait: 60s"))
            .Json.GetProperty("token")
            .GetString()!;

    public async ValueTask DisposeAsync()
    {
        await Us.DisposeAsync();
        await Eu.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private async Task<TestNode> StartSiteAsync(string name)
    {
        var security = new NodeSecurity(null, AdminTokens.Open(AdminFile, TimeProvider.System, NullLogger.Instance));
        return await TestSites.StartAsync(
            name,
            options => options with { Security = security, SiteTokens = Path.Combine(_directory, name) }
        );
    }
}
