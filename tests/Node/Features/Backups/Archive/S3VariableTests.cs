using System.Diagnostics;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>What AWS's variables do to a command. The SDK reads them once, so each test starts a process.</summary>
[Long]
public sealed class S3VariableTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly string _endpoint = $"http://127.0.0.1:{FreePorts.Find(1)[0]}";

    public void Dispose() => _folder.Dispose();

    [Theory, InlineData("AWS_USE_DUALSTACK_ENDPOINT"), InlineData("AWS_USE_FIPS_ENDPOINT")]
    public async Task Endpoint_is_contacted_despite_a_variable_for_amazons(string variable)
    {
        File.WriteAllText(_folder.Sub("s3"), "[default]\naws_access_key_id=a\naws_secret_access_key=b\n");

        var errors = await ListAsync(_folder.Sub("s3"), variable);

        Assert.Contains("refused", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Failure_to_get_credentials_does_not_name_the_bucket_server()
    {
        var errors = await ListAsync("ambient");

        Assert.Contains("the source of the AWS credentials", errors, StringComparison.Ordinal);
        Assert.DoesNotContain(_endpoint, errors, StringComparison.Ordinal);
    }

    /// <summary>Lists an archive at a closed port, with none of this machine's AWS settings.</summary>
    private async Task<string> ListAsync(string credentials, params string[] enabled)
    {
        var start = NodeProcess.Program.With([
            .. $"backup list s3://vault --s3-endpoint {_endpoint}".Split(' '),
            $"--s3-credentials={credentials}",
        ]);
        foreach (var name in start.Environment.Keys.Where(IsOfAws).ToList())
        {
            start.Environment.Remove(name);
        }

        File.WriteAllText(_folder.Sub("empty"), "");
        start.Environment["AWS_CONFIG_FILE"] = start.Environment["AWS_SHARED_CREDENTIALS_FILE"] = _folder.Sub("empty");
        foreach (var name in enabled.Append("AWS_EC2_METADATA_DISABLED"))
        {
            start.Environment[name] = "true";
        }

        start.RedirectStandardError = true;
        using var process = Process.Start(start)!;
        var errors = await process.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        return errors;

        static bool IsOfAws(string name) => name.StartsWith("AWS_", StringComparison.Ordinal);
    }
}
