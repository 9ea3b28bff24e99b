using System.Collections;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Cli;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Host;

/// <summary><c>--check</c> says what a start would say, and changes nothing.</summary>
public sealed class ConfigurationCheckTests : IDisposable
{
    private const string Node = "--node n1 --data @data";
    private const string Tls = "--http https://127.0.0.1:8001 --tls-ca @ca.crt";
    private const string Named =
        "--http https://n1.example:8001 --peer n1.example:7001 --listen 127.0.0.1 --tls-ca @ca.crt";
    private const string Own = "--tls-cert @n1.crt --tls-key @n1.key";

    private readonly TemporaryFolder _folder = new();
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);

    public ConfigurationCheckTests()
    {
        Needs.Ecdsa();
        var (now, month) = (_time.GetUtcNow(), TimeSpan.FromDays(30));
        CertificateFiles.MakeAuthority(_folder.Path, month, now);
        CertificateFiles.MakeNode(_folder.Path, "n1", ["127.0.0.1"], month, now);
        CertificateFiles.MakeNode(_folder.Path, "n2", ["n2.example"], month, now);
        CertificateFiles.MakeAuthority(Directory.CreateDirectory(_folder.Sub("other")).FullName, month, now);
        File.WriteAllText(_folder.Sub("token"), "the-token-of-those-who-run-it");
        File.WriteAllText(_folder.Sub("short"), "secret");
        File.WriteAllText(_folder.Sub("twice.json"), """{"wait":"1s","wait":"2s"}""");
    }

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData($"{Node} {Tls} {Own} --admin-token-file @token --backup-folder @b", ExitCode.Ok, "is valid")]
    [InlineData($"{Node} --join http://127.0.0.1:1", ExitCode.Ok, "is valid")]
    [InlineData("--replica --join http://127.0.0.1:1", ExitCode.Ok, "is valid")]
    [InlineData($"{Node} --config @twice.json --log-level none", ExitCode.Ok, "is a duplicate")]
    [InlineData($"{Node} {Named} --tls-cert @n2.crt --tls-key @n2.key", ExitCode.Ok, "neither n1 nor n1.example")]
    [InlineData($"{Node} {Own} --http https://127.0.0.1:8001 --tls-ca @other/ca.crt", ExitCode.Ok, "with 1 warning")]
    [InlineData($"{Node} {Tls} --tls-cert @n1.crt --tls-key @n2.key", ExitCode.Usage, "another certificate's key")]
    [InlineData($"{Node} --admin-token-file @short", ExitCode.Usage, "holds no token in line 1")]
    [InlineData($"{Node} --backup-folder @b --backup-recipients @short", ExitCode.Usage, "short")]
    [InlineData($"{Node} --first-start never", ExitCode.DataFolder, "forbids a new cluster")]
    [InlineData("--node n1 --data @token", ExitCode.DataFolder, "is a file")]
    [InlineData("--node n1 --data @token/a/b", ExitCode.DataFolder, "token is a file")]
    [InlineData($"{Node} --audit-log @other", ExitCode.DataFolder, "it is a directory")]
    [InlineData($"{Node} --audit-log @token/audit", ExitCode.DataFolder, "token is a file")]
    [InlineData($"{Node} --http http://localhost:8001 --peer 127.0.0.1:8001", ExitCode.Usage, "different ports")]
    [InlineData($"{Node} --http http://[fe80::1%1]:8001 --insecure", ExitCode.Usage, "needs a network interface")]
    [InlineData($"{Node} --site-tokens @missing", ExitCode.Ok, "--site-tokens can't be read")]
    [InlineData($"{Node} --site-tokens @token", ExitCode.Ok, "must have the form 'SITE TOKEN'")]
    [InlineData($"{Node} --site-ca @missing", ExitCode.Ok, "--site-ca can't be read")]
    [InlineData($"{Node} --site-ca @token", ExitCode.Ok, "holds no certificate")]
    [InlineData($"{Node} --peer [::ffff:127.0.0.2]:7001", ExitCode.Ok, "is valid")]
    [InlineData($"{Node} --listen ::ffff:127.0.0.2", ExitCode.Ok, "is valid")]
    [InlineData($"{Node} {Own} --http https://[::ffff:127.0.0.1]:8001 --tls-ca @ca.crt", ExitCode.Ok, "is valid")]
    public void New_node_is_checked_and_nothing_is_created(string options, int code, string text)
    {
        var before = Directory.GetFileSystemEntries(_folder.Path);

        Expect(options, code, text);

        Assert.Equal(before, Directory.GetFileSystemEntries(_folder.Path));
    }

    [Fact]
    public void Members_with_two_forms_of_one_address_are_rejected()
    {
        const string members = "n1=http://127.0.0.1:1/127.0.0.1:2,n2=http://127.0.0.1:3/[::ffff:127.0.0.1]:2";
        var errors = new List<string>();

        _ = MemberList.Read(members, errors.Add);

        Assert.EndsWith("ids and addresses must differ", Assert.Single(errors), StringComparison.Ordinal);
    }

    [Fact]
    public void Certificate_that_expires_soon_is_a_warning()
    {
        _time.Advance(TimeSpan.FromDays(20));

        Expect($"{Node} {Tls} {Own}", ExitCode.Ok, "from then on, new connections to this node fail");
    }

    [Fact]
    public async Task Options_are_compared_with_the_data_of_a_running_node()
    {
        const string tokens = "--admin-token-file @token";
        var self = TestNode.Members(1)[0];
        await using var node = new HostedNode(self, Words($"{Node} {tokens} --http {self.Url} --peer {self.Peer}"));
        await node.DoAsync("GET /readyz");
        var identity = File.ReadAllText(_folder.Sub("data/identity.json"));

        Expect($"{Node} {tokens} --profile production", ExitCode.Ok, "is valid");
        Expect($"{Node} --insecure", ExitCode.Ok, "no longer has tokens");
        Expect(Node, ExitCode.Usage, "was protected by tokens");
        Expect($"{Node} {tokens} --rebuild", ExitCode.Usage, "needs other nodes");
        Expect($"--node n2 --data @data {tokens}", ExitCode.DataFolder, "belongs to node 'n1'");

        Assert.Equal(identity, File.ReadAllText(_folder.Sub("data/identity.json")));
        Assert.True(File.Exists(_folder.Sub("data/pid")));
    }

    [Fact]
    public void Directory_that_the_user_may_not_read_is_a_warning()
    {
        if (OperatingSystem.IsWindows() || Environment.IsPrivilegedProcess)
        {
            Assert.Skip("needs an ordinary user on Unix");
            return;
        }

        Directory.CreateDirectory(_folder.Sub("data"), UnixFileMode.None);

        Expect($"{Node} --first-start never", ExitCode.Ok, "can't read the data directory");

        Directory.Delete(_folder.Sub("data"));
    }

    private void Expect(string options, int code, string text)
    {
        var read = Assert.IsType<OptionsResult.Valid>(OptionReader.Read(Words($"{options} --check"), new Hashtable()));
        using var said = new StringWriter();

        var actual = ConfigurationCheck.Run(read.Options, said, said, _time);

        Assert.Contains(text, said.ToString(), StringComparison.Ordinal);
        Assert.Equal((true, code), (read.IsCheck, actual));
    }

    private string[] Words(string options) =>
        [.. options.Split(' ').Select(word => word is ['@', .. var file] ? _folder.Sub(file) : word)];
}
