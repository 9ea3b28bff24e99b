using System.Net;
using System.Text;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Tests.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>A write or a document's load that began before its JWT expired may finish, and nothing else may.</summary>
public sealed class SlowWriteTests : SignInFixture
{
    private const string Put = "{'then':[{'op':'put','table':'notes','key':'ada/a','value':{}}]}";
    private const string Get = "{'then':[{'op':'get','table':'notes','key':'ada/a'}]}";

    [Theory]
    [InlineData("/v1/txn", Put, "{}", 70, 200)]
    [InlineData("/v1/txn", Put, "{}", 400, 401)]
    [InlineData("/v1/txn", Put, "{'deny':['ada']}", 0, 401)]
    [InlineData("/v1/txn", Put, "{'rules':[{'role':'write','on':['notes/other/']}]}", 0, 403)]
    [InlineData("/v1/txn", Get, "{}", 0, 200)]
    [InlineData("/v1/txn", Get, "{}", 70, 401)]
    [InlineData("/v3/kv/range", "{'key':'YQ=='}", "{'deny':['ada']}", 0, 401)]
    public async Task User_is_checked_again_after_its_body(string path, string body, string issuer, int age, int status)
    {
        await DefineAsync();

        var actual = await SendSlowlyAsync(HttpMethod.Post, path, body, ("shop:ada", Jwt()), ChangeAsync);

        Assert.Equal(status, actual);

        async Task ChangeAsync()
        {
            await DefineAsync(issuer);
            Advance(TimeSpan.FromSeconds(age));
        }
    }

    [Fact]
    public async Task Token_that_is_revoked_during_its_body_makes_no_other()
    {
        const string Role = "{'role':'admin'}";
        var token = (await ExpectAsync(201, $"PUT /v1/tokens/ops {Role}")).Json.GetProperty("token").GetString()!;

        var status = await SendSlowlyAsync(
            HttpMethod.Put,
            "/v1/tokens/new",
            Role,
            ("ops", token),
            () => ExpectAsync(200, "DELETE /v1/tokens/ops")
        );

        Assert.Equal(401, status);
    }

    [Theory]
    [InlineData("{}", 70, Admin, 201)]
    [InlineData("{}", 70, "no-token-of-a-node", 401)]
    [InlineData("{}", 400, Admin, 401)]
    [InlineData("{'deny':['ada']}", 70, Admin, 401)]
    public async Task Leader_accepts_the_jwt_that_a_follower_admitted(string issuer, int age, string proof, int status)
    {
        await DefineAsync(issuer);
        string[] headers =
        [
            $"Authorization: Bearer {Jwt()}",
            $"Proxy-Authorization: Bearer {proof}",
            "Raft-Forwarded-By: n2",
        ];
        Advance(TimeSpan.FromSeconds(age));

        var response = await Leader.SendAsync("PUT", "/v1/tables/notes/rows/ada/a", "{}", headers);

        Assert.Equal(status, response.Status);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Editor_finishes_its_message_only_if_its_jwt_just_expired(bool isDenied)
    {
        CloseReason? rejection = null;
        var editor = new Editor(mayWrite: true, () => rejection) { MayFinishMessage = () => !isDenied };
        editor.BeginMessage();

        rejection = new CloseReason(4401, "expired");
        editor.CheckToken();
        editor.Send([1]);

        Assert.Equal(isDenied, editor.IsClosed);
        Assert.False(editor.TryTake(out _));
        editor.EndMessage();
        Assert.True(editor.IsClosed);
    }

    [Theory, Long]
    [InlineData("{}", true)]
    [InlineData("{'deny':['ada']}", false)]
    public async Task Document_finishes_loading_only_if_the_jwt_just_expired(string issuer, bool loads)
    {
        await DefineAsync();
        using var admin = await TestEditor.OpenAsync(Leader, "notes/ada/plan", token: Admin);

        // The document is larger than the buffers of a connection, and no fold may shrink it.
        admin.Content = Updates.Empty;
        for (var client = 1; client <= 5; client++)
        {
            await admin.SaveAsync(Updates.Binary(client, 2_400_000));
        }

        using var editor = await TestEditor.ConnectAsync(Leader, "notes/ada/plan", Jwt());
        editor.DuringLongMessage = async () =>
        {
            // The room checks its editors' tokens in the order of their arrival.
            using var later = await TestEditor.ConnectAsync(Leader, "notes/ada/plan", Jwt());
            await later.SaveAsync(Updates.Empty);
            await DefineAsync(issuer);
            Advance(TimeSpan.FromSeconds(70));
            Assert.Equal(4401, await later.ClosedAsync());
        };
        await editor.SendAsync(Messages.OfSyncRequest(editor.State.Items));

        Assert.Equal((4401, loads), (await editor.ClosedAsync(), editor.State.Covers(admin.State)));
    }

    [Fact]
    public void Editor_begins_no_message_after_its_jwt_has_expired()
    {
        var editor = new Editor(mayWrite: true, () => new CloseReason(4401, "expired"))
        {
            MayFinishMessage = () => true,
        };

        editor.BeginMessage();

        Assert.True(editor.IsClosed);
    }

    /// <summary>Sends a request to the leader, and ends its body only after something else was done.</summary>
    private async Task<int> SendSlowlyAsync(
        HttpMethod method,
        string path,
        string body,
        (string Name, string Token) caller,
        Func<Task> meanwhile
    )
    {
        using var content = new HeldBody(body.Replace('\'', '"'));
        using var request = new HttpRequestMessage(method, path) { Content = content };
        request.Headers.Authorization = new("Bearer", caller.Token);
        var sending = Leader.Http.SendAsync(request, Cancellation);
        await Eventually.HoldsAsync("the request is admitted", IsAdmittedAsync);

        await meanwhile();
        content.Release.SetResult();

        using var response = await sending;
        return (int)response.StatusCode;

        async Task<bool> IsAdmittedAsync()
        {
            var callers = await Leader.SendAsync("GET", "/v1/node/callers", null, $"Authorization: Bearer {Admin}");
            return callers.Text.Contains($"\"{caller.Name}\"", StringComparison.Ordinal);
        }
    }

    /// <summary>A body that begins with a space, and ends when it is released.</summary>
    private sealed class HeldBody(string text) : HttpContent
    {
        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            await stream.WriteAsync(" "u8.ToArray());
            await stream.FlushAsync();
            await Release.Task;
            await stream.WriteAsync(Encoding.UTF8.GetBytes(text));
        }

        protected override bool TryComputeLength(out long length)
        {
            length = text.Length + 1;
            return true;
        }
    }
}
