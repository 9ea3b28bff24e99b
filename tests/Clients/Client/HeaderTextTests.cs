using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>
/// Text from files, shells and configurations that becomes a header: a line end in it would cut the request short.
/// </summary>
public sealed class HeaderTextTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Theory]
    [InlineData("abc\n")]
    [InlineData("abc\r\n")]
    [InlineData("\uFEFFabc\r")]
    [InlineData(" abc ")]
    public async Task A_token_from_a_file_is_shown_without_its_line_end(string token)
    {
        using var client = Client(token);

        await client.PutAsync("a", "v"u8.ToArray(), new WriteOptions { ContentType = "text/plain\n" }, Cancellation);

        var asked = Assert.Single(_script.Requests);
        Assert.Equal("Bearer abc", asked.Header("Authorization"));
        Assert.Equal("text/plain", asked.ContentType);
        Assert.Equal("v", asked.Body);
    }

    [Theory]
    [InlineData("a\nb", "a line end as character 2")]
    [InlineData("“abc”", "'“' (U+201C) as character 1")]
    [InlineData("ab\0", "the control character U+0000 as character 3")]
    public async Task Text_that_no_header_can_carry_is_rejected_before_sending(string text, string said)
    {
        Assert.Contains(said, Assert.Throws<ArgumentException>(() => Client(text)).Message, StringComparison.Ordinal);
        using var client = Client("abc");
        Assert.Throws<ArgumentException>(() => client.SessionToken = text);
        var options = new WriteOptions { ContentType = text };

        var wrong = await Assert.ThrowsAsync<ArgumentException>(() =>
            client.PutAsync("a", default, options, Cancellation)
        );
        Assert.Throws<ArgumentException>(() =>
            client
                .Transaction()
                .Then(RowAddress.Kv("a").PutText("v", options))
                .CommitAsync(null, Cancellation)
                .GetAwaiter()
                .GetResult()
        );

        Assert.Contains(said, wrong.Message, StringComparison.Ordinal);
        Assert.Empty(_script.Requests);
    }

    [Fact]
    public void Every_header_of_a_request_is_checked_in_one_place() =>
        Assert.Equal(
            ["src/Client/Wire/HeaderText.cs"],
            Repository
                .Sources("src/Client")
                .Concat(Repository.Sources("src/Cli"))
                .Where(source => source.Names("TryAddWithoutValidation") || source.Names("AuthenticationHeaderValue"))
                .Select(source => source.Path)
        );

    private RaftClusterClient Client(string token) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1],
                Handler = _script.Afterwards(_ =>
                    Task.FromResult(Script.Response(201, """{"revision":7,"version":1}""", "application/json", []))
                ),
                Time = _time,
                Token = token,
            }
        );
}
