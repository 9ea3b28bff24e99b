using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

public sealed class SettingsTests
{
    [Theory]
    [InlineData("RaftCluster:Endpoints:0=http://a:1|RaftCluster:Endpoints:1=http://b:2")]
    [InlineData("raftcluster:endpoints=http://a:1, http://b:2|RaftCluster:Endpoints:0=http://c:3")]
    [InlineData("RaftCluster:Endpoints=http://c:3|ConnectionStrings:raft=Endpoints=http://a:1,http://b:2;Token=t")]
    [InlineData("RaftCluster:ConnectionName=other|ConnectionStrings:other=http://a:1,http://b:2")]
    public void Endpoints_come_from_the_section_or_a_connection_string(string configuration) =>
        Assert.Equal(["http://a:1", "http://b:2"], Read(configuration).Endpoints);

    [Theory]
    [InlineData("RaftCluster:Endpoint=http://a:1", "RaftCluster:Endpoint is no setting")]
    [InlineData("RaftCluster:Timeout=30", "RaftCluster:Timeout is '30'")]
    [InlineData("RaftCluster:ReadFrom=7", "RaftCluster:ReadFrom is '7'")]
    [InlineData("RaftCluster:Http2=yes", "RaftCluster:Http2 is 'yes'")]
    [InlineData("RaftCluster:ConnectionName=other", "no ConnectionStrings:other")]
    [InlineData("ConnectionStrings:raft=Endpoints=http://a:1;Timeout=x", "ConnectionStrings:raft: timeout is 'x'")]
    [InlineData("RaftCluster:Endpoints=a:1", "Endpoints: 'a:1'")]
    [InlineData("RaftCluster:Timeout=00:00:00", "Timeout (Patience) is")]
    [InlineData("RaftCluster:Token=a\nb", "Token: The token has a line end")]
    [InlineData("RaftCluster:KeyFile=client.key", "KeyFile needs CertificateFile")]
    public void Wrong_setting_is_rejected_by_its_name(string configuration, string message) =>
        Assert.Contains(
            message,
            Assert.Throws<OptionsValidationException>(() => Read(configuration)).Message,
            StringComparison.Ordinal
        );

    [Theory, InlineData("AuthoritiesFile"), InlineData("CertificateFile"), InlineData("TokenFile")]
    public void File_without_its_content_is_rejected_by_the_settings_name(string setting)
    {
        var empty = Path.GetTempFileName();
        try
        {
            Wrong_setting_is_rejected_by_its_name($"RaftCluster:{setting}={empty}", $"{setting}: {empty}");
        }
        finally
        {
            File.Delete(empty);
        }
    }

    [Fact]
    public void Endpoints_in_code_leave_the_configuration_unread() =>
        Assert.Equal(
            ["http://a:1"],
            Read("RaftCluster:Unknown=1", settings => settings.Endpoints.Add("http://a:1")).Endpoints
        );

    [Fact]
    public void ReadFrom_reaches_the_options() =>
        Assert.Equal(
            ReadFrom.Nearest,
            Read("ConnectionStrings:raft=Endpoints=http://a:1;ReadFrom=nearest").ToOptions().ReadFrom
        );

    private static RaftClusterSettings Read(string configuration, Action<RaftClusterSettings>? configure = null)
    {
        var values = configuration
            .Split('|')
            .Select(line => line.Split('=', 2))
            .ToDictionary(pair => pair[0], string? (pair) => pair[1]);
        var services = new ServiceCollection().AddSingleton<IConfiguration>(
            new ConfigurationBuilder().AddInMemoryCollection(values).Build()
        );
        _ = services.AddRaftCluster(configure);
        using var provider = services.BuildServiceProvider();
        return provider.GetRequiredService<IOptions<RaftClusterSettings>>().Value;
    }
}
