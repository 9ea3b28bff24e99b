using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using RaftCluster.Tests.Client.Examples;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Integrations;

public sealed class UsersServerTests
{
    [Fact]
    [Essential]
    public async Task Server_of_the_manual_passes_its_test_with_sign_in()
    {
        var cancellation = TestContext.Current.CancellationToken;
        using var folder = new TemporaryFolder();
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();

        await ServerExamples.TestAsync(
            Path.Combine(folder.Path, "admin.token"),
            async cluster =>
            {
                Assert.Equal("n1", (await cluster.GetLeaderAsync(cancellation)).Id);

                // Even a server whose own client is an administrator has only its users' rights.
                ServerExamples.Serve(app, cluster.Client);
                await app.StartAsync(cancellation);
                return new HttpClient { BaseAddress = new Uri(app.Urls.Single()) };
            }
        );
    }
}
