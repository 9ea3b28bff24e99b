using System.Net;
using System.Text;
using System.Text.Json;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using StandardWebhooks;

namespace RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;

/// <summary>A webhook's receiver on the loopback address, which keeps what it is sent.</summary>
internal sealed class MockReceiver : IAsyncDisposable
{
    private readonly Channel<Push> _pushes = Channel.CreateUnbounded<Push>();
    private readonly WebApplication _app;

    private MockReceiver(WebApplication app) => _app = app;

    public Uri Url => new($"{_app.Urls.Single()}/hook");

    /// <summary>Answers a request; it does nothing, which is 200, unless a test says otherwise.</summary>
    public Func<Push, HttpResponse, Task> Answer { get; set; } = (_, _) => Task.CompletedTask;

    /// <summary>How many requests the test has not taken yet.</summary>
    public int Unread => _pushes.Reader.Count;

    public static async Task<MockReceiver> StartAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        var receiver = new MockReceiver(builder.Build());
        receiver._app.Run(receiver.TakeAsync);
        await receiver._app.StartAsync();
        return receiver;
    }

    /// <summary>Answers with a status and headers from now on.</summary>
    public void AnswerWith(int status, params (string Name, string Value)[] headers) =>
        Answer = (_, response) =>
        {
            response.StatusCode = status;
            Array.ForEach(headers, header => response.Headers[header.Name] = header.Value);
            return response.WriteAsync("the receiver's private words");
        };

    public async Task<Push> NextAsync() => await _pushes.Reader.ReadAsync(TestContext.Current.CancellationToken);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task TakeAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        var headers = new HeaderDictionary(context.Request.Headers.ToDictionary(StringComparer.OrdinalIgnoreCase));
        var (push, answer) = (new Push(headers, body.ToArray()), Answer);
        _pushes.Writer.TryWrite(push);
        await answer(push, context.Response);
    }
}

/// <summary>A request that a receiver got.</summary>
internal sealed record Push(IHeaderDictionary Headers, byte[] Body)
{
    public string Id => Headers["webhook-id"].ToString();

    public string Text => Encoding.UTF8.GetString(Body);

    public JsonElement Json => JsonDocument.Parse(Body, new() { MaxDepth = 256 }).RootElement;

    /// <summary>Has the library StandardWebhooks verify the signature.</summary>
    public bool IsSignedWith(string secret)
    {
        try
        {
            new StandardWebhook(secret, WebhookConfigurationOptions.StandardWebhooks).Verify(Text, Headers);
            return true;
        }
        catch (StandardWebhooks.Diagnostics.WebhookVerificationException)
        {
            return false;
        }
    }
}
