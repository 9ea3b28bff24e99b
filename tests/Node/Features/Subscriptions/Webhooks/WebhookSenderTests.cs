using System.Net;
using System.Text;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Features.Subscriptions.Webhooks;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;

/// <summary>One request to a receiver, which is the test's own on the loopback address.</summary>
public sealed class WebhookSenderTests : IAsyncLifetime
{
    private static readonly byte[] _key = [.. Enumerable.Repeat((byte)1, 32)];
    private static readonly byte[] _former = [.. Enumerable.Repeat((byte)2, 32)];
    private static readonly PushSecrets _secrets = new(_key, null, default, [new("X-Shop", "7")]);
    private static readonly PushBody _body = new(
        "1-0-3f9c",
        "application/json",
        Encoding.UTF8.GetBytes("{\"a\":\"€\"}")
    );

    private MockReceiver _receiver = null!;

    public async ValueTask InitializeAsync() => _receiver = await MockReceiver.StartAsync();

    public ValueTask DisposeAsync() => _receiver.DisposeAsync();

    [Fact]
    public async Task Library_verifies_the_signature_and_notices_another_body()
    {
        Assert.IsType<DeliveryOutcome.Delivered>(await SendAsync());

        var push = await _receiver.NextAsync();
        Assert.Equal(("1-0-3f9c", "7"), (push.Id, push.Headers["X-Shop"].ToString()));
        Assert.True(push.IsSignedWith(SecretOf(_key)));
        Assert.False(push.IsSignedWith(SecretOf(_former)));
        Assert.False((push with { Body = [.. push.Body, 32] }).IsSignedWith(SecretOf(_key)));
    }

    [Theory]
    [InlineData(24, true)]
    [InlineData(-1, false)]
    public async Task Former_secret_signs_too_until_its_end(int hours, bool signs)
    {
        await SendAsync(_secrets with { FormerKey = _former, FormerUntil = DateTimeOffset.UtcNow.AddHours(hours) });

        var push = await _receiver.NextAsync();
        Assert.Equal((true, signs), (push.IsSignedWith(SecretOf(_key)), push.IsSignedWith(SecretOf(_former))));
    }

    [Theory]
    [InlineData("120", 120)]
    [InlineData("0", 1)]
    [InlineData("999999999", 86_400)]
    [InlineData("Thu, 01 Jan 1970 00:01:00 GMT", 60)]
    [InlineData("soon", null)]
    public async Task Failure_keeps_the_status_and_retry_after_alone(string header, int? seconds)
    {
        _receiver.AnswerWith(429, ("Retry-After", header));

        Assert.Equal(
            new DeliveryOutcome.Failed("the receiver answered 429", seconds * TimeSpan.FromSeconds(1)) { Status = 429 },
            await SendAsync(time: new VirtualTime(jumps: false))
        );
    }

    [Fact]
    public async Task Redirect_is_a_failure_and_is_not_followed()
    {
        _receiver.AnswerWith(307, ("Location", $"{_receiver.Url}/elsewhere"));

        Assert.Contains("follows no redirect", WhyOf(await SendAsync()), StringComparison.Ordinal);
        Assert.Equal(1, _receiver.Unread);
    }

    [Fact]
    public async Task Silent_receiver_fails_at_the_time_limit()
    {
        var time = new VirtualTime(jumps: false);
        _receiver.Answer = (_, response) => Task.Delay(Timeout.Infinite, response.HttpContext.RequestAborted);
        var sending = SendAsync(time: time);
        await _receiver.NextAsync();
        time.Advance(TimeSpan.FromMinutes(10));

        Assert.Contains("within the time limit", WhyOf(await sending), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Allowed_name_reaches_this_machine_only_with_its_network()
    {
        var url = new UriBuilder(_receiver.Url) { Host = "hooks.test" }.Uri;

        var refused = await SendAsync(url: url, allow: "http://hooks.test");
        Assert.Contains("hooks.test resolves to 127.0.0.1", WhyOf(refused), StringComparison.Ordinal);
        Assert.Equal(0, _receiver.Unread);

        Assert.IsType<DeliveryOutcome.Delivered>(await SendAsync(url: url, allow: "http://hooks.test,127.0.0.1"));
        Assert.Equal(url.Authority, (await _receiver.NextAsync()).Headers.Host);
    }

    [Fact]
    public async Task Receiver_without_tls_gets_nothing_for_https()
    {
        var outcome = await SendAsync(url: new UriBuilder(_receiver.Url) { Scheme = "https" }.Uri);

        Assert.IsType<DeliveryOutcome.Failed>(outcome);
        Assert.Equal(0, _receiver.Unread);
    }

    private static string SecretOf(byte[] key) => $"whsec_{Convert.ToBase64String(key)}";

    private static string WhyOf(DeliveryOutcome outcome) => Assert.IsType<DeliveryOutcome.Failed>(outcome).Why;

    private async Task<DeliveryOutcome> SendAsync(
        PushSecrets? secrets = null,
        TimeProvider? time = null,
        Uri? url = null,
        string allow = "127.0.0.1"
    )
    {
        using var sender = new WebhookSender(
            HostAllowList.ForWebhooks.Allow(allow, Assert.Fail),
            time ?? TimeProvider.System,
            (_, _) => Task.FromResult<IPAddress[]>([IPAddress.Loopback])
        );
        var target = new PushTarget(url ?? _receiver.Url, [], TimeSpan.FromMinutes(10), Concurrency: 1, Max: 1);
        return await sender.SendAsync(target, secrets ?? _secrets, _body, TestContext.Current.CancellationToken);
    }
}
