using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>A comment in a file of secrets is never a secret.</summary>
public sealed class TokenFileTests : IDisposable
{
    private const string Old = "0123456789abcdef0123456789";
    private const string New = "fedcba9876543210#fedcba987";
    private const string Commented =
        $"########################\r\n# admins\r\n------------------------\r\n #{Old}\r\n\uFEFF{New}\t# Ada\r\n";

    private readonly string _file = Path.GetTempFileName();
    private readonly VirtualTime _time = new();
    private readonly LogLines _log = new();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void Comments_and_rulers_are_no_tokens()
    {
        File.WriteAllText(_file, Commented);

        var tokens = AdminTokens.Open(_file, _time, _log);

        Assert.Equal([New], ((string[])[new('#', 24), new('-', 24), Old, $"#{Old}", New]).Where(tokens.Has));
        Assert.Equal((New, New), (tokens.NodeToken, TokenFile.Read(_file)));
        Assert.Empty(_log.Lines);
    }

    [Fact, Long]
    public async Task File_that_does_not_respond_leaves_the_previous_tokens_in_use()
    {
        Needs.Unix("mkfifo");
        var stop = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(_file, Old, stop);
        var tokens = AdminTokens.Open(_file, _time, _log);
        File.Delete(_file);
        using var pipe = System.Diagnostics.Process.Start("mkfifo", [_file]);
        await pipe.WaitForExitAsync(stop);

        _time.Advance(TimeSpan.FromSeconds(6));

        Assert.True(tokens.Has(Old));
        Assert.Contains($"the disk of {_file} does not respond", Assert.Single(_log.Lines), StringComparison.Ordinal);
        await using (var writer = new FileStream(_file, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            await writer.WriteAsync(System.Text.Encoding.ASCII.GetBytes(New), stop);
        }

        await Eventually.HoldsAsync("the new token is read", () => tokens.Has(New));
    }

    [Fact]
    public void Last_token_is_withdrawn_by_a_comment_sign()
    {
        File.WriteAllText(_file, Old);
        var tokens = AdminTokens.Open(_file, _time, _log);

        File.WriteAllText(_file, $"#{Old}");
        _time.Advance(TimeSpan.FromSeconds(6));

        Assert.DoesNotContain((string[])[Old, $"#{Old}", tokens.NodeToken], tokens.Has);
        Assert.Contains("withdrawn", Assert.Single(_log.Lines), StringComparison.Ordinal);
        Assert.Throws<InvalidDataException>(() => AdminTokens.Open(_file, _time, _log));
    }

    [Theory]
    [InlineData($"//{Old}")]
    [InlineData($";{Old}")]
    [InlineData($"--{Old}")]
    [InlineData("[administrator-tokens]")]
    public void Comment_or_heading_of_another_format_is_no_token(string line)
    {
        File.WriteAllText(_file, $"{line}\n{New}\n");

        var tokens = AdminTokens.Open(_file, _time, _log);

        Assert.False(tokens.Has(line));
        Assert.Equal((New, New), (tokens.NodeToken, TokenFile.Read(_file)));
    }

    [Fact]
    public void Random_token_in_base64_may_begin_with_slashes()
    {
        var token = Convert.ToBase64String([255, 255, .. new byte[30]]);
        File.WriteAllText(_file, $"//{token}\n{token}\n");

        Assert.Equal(token, AdminTokens.Open(_file, _time, _log).NodeToken);
    }

    [Fact]
    public void Start_without_a_token_names_the_line_that_is_a_comment()
    {
        File.WriteAllText(_file, $"# admins\n#{Old}\n");

        var failure = Assert.Throws<InvalidDataException>(() => AdminTokens.Open(_file, _time, _log));

        Assert.Contains("Line 2 counts as a comment", failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("", false)]
    [InlineData("short", false)]
    [InlineData($"the new token:\n{New}", true)]
    public void Unusable_file_withdraws_the_old_token_until_that_is_back(string? content, bool hasNew)
    {
        File.WriteAllText(_file, Old);
        var tokens = AdminTokens.Open(_file, _time, _log);

        File.Delete(_file);
        if (content is not null)
        {
            File.WriteAllText(_file, content);
        }

        _time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal((false, hasNew), (tokens.Has(Old), tokens.Has(New)));

        File.WriteAllText(_file, Old);
        _time.Advance(TimeSpan.FromSeconds(hasNew ? 6 : 0.2));
        Assert.True(tokens.Has(Old));
    }

    [Fact]
    public void Token_of_a_site_is_no_comment()
    {
        File.WriteAllText(_file, $"us {New}\t# new\n#us {Old}\nap #{Old}\n");

        Assert.Equal(New, new SiteTokens(_file).Find("us"));
        Assert.Throws<LinkException>(() => new SiteTokens(_file).Find("ap"));
    }

    [Fact]
    public void Authority_that_is_commented_out_is_not_trusted()
    {
        Needs.Ecdsa();
        static string Authority(string name)
        {
            using var key = ECDsa.Create();
            using var made = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256).CreateSelfSigned(
                DateTimeOffset.UnixEpoch,
                DateTimeOffset.UnixEpoch.AddYears(100)
            );
            return made.ExportCertificatePem();
        }

        File.WriteAllText(_file, $"# {Authority("old")}\n# the new one\n{Authority("new")}\n");

        Assert.Equal("CN=new", Assert.Single(GlobalOptions.ReadAuthorities(_file, null!)).Subject);
    }

    [Theory]
    [InlineData(Old, true)]
    [InlineData(New, false)]
    [InlineData(null, false)]
    public async Task Raftctl_skips_comments_and_says_when_it_ignores_a_token(string? variable, bool warns)
    {
        await File.WriteAllTextAsync(_file, Commented, TestContext.Current.CancellationToken);
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables", 200, """{"items":[]}""");
        var prompt = new Prompt
        {
            Endpoints = node.Url,
            TokenFile = _file,
            Token = variable,
        };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("table", "list"));

        Assert.Equal($"Bearer {New}", Assert.Single(node.Requests).Headers["Authorization"]);
        Assert.Equal(warns, prompt.Error.Contains("RAFT_TOKEN is ignored", StringComparison.Ordinal));
    }
}
