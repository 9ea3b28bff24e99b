using System.Diagnostics;
using System.IO.Pipelines;
using System.Text;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>What people give raftctl, and how it ends when nobody gives or takes anything.</summary>
public sealed class InputTests : IAsyncLifetime
{
    private FakeNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await FakeNode.StartAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Token_is_shown_without_its_line_end_and_curly_quotes_are_rejected()
    {
        _ = _node.On("PUT", "/v1/kv/a", 201, """{"revision":7,"version":1}""");
        var wrong = new Prompt { Endpoints = _node.Url, Token = "“abc”" };

        Assert.Equal(
            ExitCodes.Ok,
            await new Prompt { Endpoints = _node.Url, Token = "abc\r\n" }.RunAsync(
                "put",
                "a",
                "v",
                "--content-type",
                "text/plain\n"
            )
        );
        Assert.Equal(ExitCodes.Usage, await wrong.RunAsync("put", "a", "v"));

        var asked = Assert.Single(_node.Requests);
        Assert.Equal(
            ("Bearer abc", "text/plain", "v"),
            (asked.Headers["Authorization"], asked.Headers["Content-Type"], Encoding.UTF8.GetString(asked.Body))
        );
        Assert.Contains("RAFT_TOKEN contains no valid token", wrong.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quotes_around_a_token_are_pointed_out()
    {
        _ = _node.On("GET", "/v1/kv/a", 200, "v", ("ETag", "\"5\""), ("Raft-Version", "2"));
        var prompt = new Prompt { Endpoints = _node.Url, Token = "\"abc\"" };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("get", "a"));
        Assert.Equal("Bearer \"abc\"", Assert.Single(_node.Requests).Headers["Authorization"]);
        Assert.Contains("the token in RAFT_TOKEN is enclosed in quotes", prompt.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("put k \uFFFD", "put\0k\0\xff\0", "argument 3 of the command line is not UTF-8")]
    [InlineData("put \uFFFD v", "dotnet\0raftctl.dll\0put\0k\xfe\0v\0", "argument 2 of the command line is not UTF-8")]
    [InlineData("get \uFFFD", "raftctl\0get\0\xef\xbf\xbd\0", null)]
    [InlineData("get é", "raftctl\0get\0\xff\0", null)]
    public void A_word_that_is_not_UTF8_is_rejected_and_not_changed(string words, string given, string? fault)
    {
        var found = CommandWords.Validate(words.Split(' '), () => Encoding.Latin1.GetBytes(given));

        Assert.True(fault is null ? found is null : found!.StartsWith(fault, StringComparison.Ordinal), found);
    }

    [Theory]
    [InlineData("http://h:1/v1/kv", "with keys", "v1/kv/")]
    [InlineData("http://h:1/v1/kv/app/", "with keys", "app/v1/kv/")]
    [InlineData("http://h:1/v1", "", "use http://h:1.")]
    [InlineData("http://h:1/ui", "", "use http://h:1.")]
    [InlineData("http://h:1/ui#/rows", "", "use http://h:1.")]
    [InlineData("http://proxy/raft", null, null)]
    [InlineData("http://proxy/v1/raft", null, null)]
    public void Endpoint_with_an_API_path_is_rejected_and_its_earlier_rows_are_found(
        string endpoint,
        string? kind,
        string? said
    )
    {
        var fault = EndpointPath.Validate(new Uri(endpoint));

        Assert.Equal(kind is null, fault is null);
        Assert.Contains(
            kind == "with keys" ? $"--prefix '{said}' --to ''" : said ?? "",
            fault ?? "",
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("cert ca --folder=~/certs", ExitCodes.Usage, "'~/certs' begins with ~")]
    [InlineData("bundle -o report.tar.gz\r", ExitCodes.Usage, "has a carriage return")]
    [InlineData("backup save s3://bucket/monday", ExitCodes.Usage, "is a URL")]
    [InlineData("get a --token-file /dev/zero", ExitCodes.Local, "/dev/zero has more than 16 MiB")]
    [InlineData("get a --ca /dev/zero", ExitCodes.Local, "/dev/zero has more than 16 MiB")]
    [InlineData("import -", ExitCodes.Usage, "--format csv")]
    [InlineData("tables list", ExitCodes.Usage, "See 'raftctl --help'")]
    public async Task A_slip_is_named_before_anything_is_sent(string words, int code, string said)
    {
        if (words.EndsWith("/dev/zero", StringComparison.Ordinal))
        {
            Needs.UnixFile("/dev/zero");
        }

        var prompt = new Prompt { Endpoints = _node.Url, Input = "name,value\na,1\n" };

        Assert.Equal(code, await prompt.RunAsync(words.Split(' ')));
        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
        Assert.Empty(_node.Requests);
    }

    [Theory]
    [InlineData("put a -- --file=a.json")]
    [InlineData("put a -5")]
    [InlineData("put a -----BEGIN")]
    [InlineData("put a /h")]
    public async Task A_value_that_can_be_no_option_is_stored(string words)
    {
        _ = _node.On("PUT", "/v1/kv/a", 201, """{"revision":7,"version":1}""");
        var prompt = new Prompt { Endpoints = _node.Url };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync(words.Split(' ')));
        Assert.Equal(words.Split(' ')[^1], Encoding.UTF8.GetString(Assert.Single(_node.Requests).Body));
        Assert.Empty(prompt.Error);
    }

    [Fact]
    public async Task Ctrl_C_ends_a_put_that_waits_for_its_value()
    {
        // A pipe of the system would do, but closing one waits for a read that is under way.
        var pipe = new Pipe();
        await using var input = new StandardInput(pipe.Reader.AsStream());
        using var stop = new CancellationTokenSource();
        var prompt = new Prompt
        {
            Endpoints = _node.Url,
            In = input,
            Stop = stop.Token,
        };

        var putting = prompt.RunAsync("put", "a", "-");
        await stop.CancelAsync();

        Assert.Equal(ExitCodes.Interrupted, await putting);
        Assert.Contains("nothing was sent", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(_node.Requests);
        await pipe.Writer.CompleteAsync();
    }

    [Theory]
    [InlineData("exec \"$@\" put a - </dev/zero", ExitCodes.Rejected, "standard input has more than 4194304 bytes")]
    [InlineData("exec \"$@\" put done v --json >/dev/full", ExitCodes.Local, "\"outcome\":\"applied\"")]
    [InlineData("exec \"$@\" get done >&-", ExitCodes.Local, "standard output is closed")]
    [InlineData("exec \"$@\" put done v >&-", ExitCodes.Ok, "")]
    public async Task Without_somebody_at_the_other_end_it_ends(string script, int code, string said)
    {
        Needs.UnixFile(script.Contains("/dev/full", StringComparison.Ordinal) ? "/dev/full" : "/bin/sh");
        _ = _node
            .On("PUT", "/v1/kv/done", 201, """{"revision":7,"version":1}""")
            .On("GET", "/v1/kv/done", 200, "v", ("ETag", "\"5\""), ("Raft-Version", "2"));
        var raftctl = UpRun.Raftctl();
        var start = new ProcessStartInfo("sh", ["-c", script, "sh", raftctl.FileName, .. raftctl.ArgumentList])
        {
            RedirectStandardError = true,
        };
        start.Environment["RAFT_ENDPOINTS"] = _node.Url;
        using var process = Process.Start(start)!;

        var error = await process.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);

        Assert.True(process.ExitCode == code, $"{process.ExitCode}: {error}");
        Assert.Contains(said, error, StringComparison.Ordinal);
    }
}
