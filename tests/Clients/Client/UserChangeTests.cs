using System.Buffers.Text;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>The client's token changes while a call runs.</summary>
public sealed class UserChangeTests : IDisposable
{
    private const string Body = """{"revision":7,"version":1,"items":[],"next":"a"}""";
    private const string Batch = """{"items":[{"status":200,"revision":7,"version":1}]}""";

    private readonly Script _script = new();
    private string _token = Jwt("ada");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Theory]
    [InlineData(false, "ada", "bob", false, true)]
    [InlineData(false, "ada", "ada", true, false)]
    [InlineData(false, "old.secret", "new.secret", false, false)]
    [InlineData(false, "guest.secret", "ada", false, false)]
    [InlineData(false, "old.secret", "new.secret", true, true)]
    [InlineData(true, "old.secret", "new.secret", true, true)]
    [InlineData(true, "guest.secret", "ada", true, true)]
    [InlineData(true, "ada", "service.secret", true, true)]
    [InlineData(true, "ada", "bob", true, true)]
    [InlineData(true, "ada", "ada", true, false)]
    public async Task Update_writes_only_as_the_user_who_read(
        bool renews,
        string first,
        string next,
        bool signsOut,
        bool fails
    )
    {
        using var client = Open(renews);
        _token = TokenOf(first);
        _ = _script.Problem(404, "absent", "not-applied", false);

        var failure = await Record.ExceptionAsync(() => client.UpdateAsync("a", Change, null, Cancellation));

        Assert.Equal(fails ? 1 : 2, _script.Requests.Count);
        Assert.Equal(fails ? "unauthenticated" : null, ((RaftClusterException?)failure)?.Code);
        Assert.IsType<PutResult.Written>(await client.PutAsync("a", new byte[1], null, Cancellation));

        ReadOnlyMemory<byte> Change(Row? read)
        {
            _token = TokenOf(next) + "2";
            if (signsOut)
            {
                client.ForgetToken();
            }

            return new byte[1];
        }

        static string TokenOf(string name) => name.Contains('.', StringComparison.Ordinal) ? name : Jwt(name);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lost_write_is_not_retried_as_the_providers_next_user(bool batches)
    {
        using var client = Open(batches: batches);
        _ = _script.Then(_ =>
        {
            _token = Jwt("bob");
            throw new IOException();
        });

        await Assert.ThrowsAsync<OutcomeUnknownException>(() => client.PutAsync("a", new byte[1], null, Cancellation));

        Assert.Single(_script.Requests);
    }

    [Fact]
    public async Task List_reads_no_page_as_the_next_user()
    {
        using var client = Open();
        _ = _script.Then(_ =>
        {
            _token = Jwt("bob");
            return RespondAsync();
        });
        _ = _script.Problem(403, "forbidden", "not-applied", false);

        var failure = await Assert.ThrowsAsync<RaftClusterException>(async () =>
            await client.ListAsync(new RangeQuery(), null, Cancellation).ToListAsync(Cancellation)
        );

        Assert.Equal(("unauthenticated", 1), (failure.Code, _script.Requests.Count));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Sign_out_stops_a_list_with_any_kind_of_token(bool renews, bool hasJwt)
    {
        using var client = Open(renews);
        _token = hasJwt ? Jwt("ada") : "old.secret";
        _ = _script.Then(_ =>
        {
            _token = hasJwt ? Jwt("bob") : "new.secret";
            client.ForgetToken();
            return RespondAsync();
        });
        _ = _script.Json(200, """{"revision":7,"items":[]}""");

        var failure = await Record.ExceptionAsync(async () =>
            await client.ListAsync(new RangeQuery(), null, Cancellation).ToListAsync(Cancellation)
        );

        Assert.Equal("unauthenticated", ((RaftClusterException?)failure)?.Code);
        Assert.Single(_script.Requests);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Write_that_awaits_its_first_token_ends_only_at_a_sign_out(bool batches, bool signsOut)
    {
        var signIn = new TaskCompletionSource<string>();
        using var client = Open(renews: true, batches, signIn.Task);
        _ = _script.Json(200, batches ? Batch : Body);

        var write = client.PutAsync("a", new byte[1], null, Cancellation);
        if (signsOut)
        {
            client.ForgetToken();
        }

        signIn.SetResult(_token);

        var failure = await Record.ExceptionAsync(() => write);
        Assert.Equal(signsOut ? "unauthenticated" : null, ((RaftClusterException?)failure)?.Code);
        Assert.Equal(signsOut ? 0 : 1, _script.Requests.Count);
    }

    [Theory]
    [InlineData(false, false, false)]
    [InlineData(false, true, false)]
    [InlineData(true, false, false)]
    [InlineData(true, true, false)]
    [InlineData(false, false, true)]
    [InlineData(false, true, true)]
    [InlineData(true, false, true)]
    [InlineData(true, true, true)]
    public async Task Write_is_resent_with_a_rotated_token_but_no_other_subject(bool renews, bool batches, bool isUser)
    {
        using var client = Open(renews, batches);
        _token = isUser ? Jwt("ada") : "old.secret";
        _ = _script.Then(_ =>
        {
            _token = isUser ? Jwt("bob") : "new.secret";
            return Task.FromResult(Script.Response(401, "", "text/plain", []));
        });
        // After a batch with a provider's token is rejected, its writes are sent alone.
        _ = _script.Json(200, batches && renews ? Batch : Body);

        var failure = await Record.ExceptionAsync(() => client.PutAsync("a", new byte[1], null, Cancellation));

        Assert.Equal(isUser ? "unauthenticated" : null, ((RaftClusterException?)failure)?.Code);
        Assert.Equal($"Bearer {(isUser ? Jwt("ada") : "new.secret")}", _script.Requests[^1].Header("Authorization"));
    }

    private static string Jwt(string user) =>
        $"h.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes($$"""{"iss":"i","sub":"{{user}}"}"""))}.s";

    private static Task<HttpResponseMessage> RespondAsync() =>
        Task.FromResult(Script.Response(200, Body, "application/json", []));

    private RaftClusterClient Open(bool renews = false, bool batches = false, Task<string>? signIn = null) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1],
                Handler = _script.Afterwards(_ => RespondAsync()),
                Time = new VirtualTime(),
                FollowLeader = false,
                GatherWrites = batches,
                TokenProvider = renews ? null : _ => new(_token),
                RenewToken = renews
                    ? (_, _) => new(signIn is { IsCompleted: false } ? signIn : Task.FromResult(_token))
                    : null,
            }
        );
}
