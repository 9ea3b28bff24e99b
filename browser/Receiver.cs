using System.Net;

namespace RaftCluster.Browser;

/// <summary>A webhook's receiver on this machine. It fails every request until it is repaired.</summary>
internal sealed class Receiver : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly Task _serving;
    private volatile bool _works;

    public Receiver()
    {
        _listener.Prefixes.Add(Address);
        _listener.Start();
        _serving = ServeAsync();
    }

    public string Address { get; } = $"http://127.0.0.1:{FreePorts.FindRow(1)}/";

    public void Repair() => _works = true;

    public async ValueTask DisposeAsync()
    {
        _listener.Close();
        await _serving;
    }

    private async Task ServeAsync()
    {
        try
        {
            while (true)
            {
                var call = await _listener.GetContextAsync();
                await call.Request.InputStream.CopyToAsync(Stream.Null);
                call.Response.StatusCode = _works ? 200 : 500;
                call.Response.Close();
            }
        }
        catch (Exception closed) when (closed is HttpListenerException or ObjectDisposedException)
        {
            // The test is over.
        }
    }
}
