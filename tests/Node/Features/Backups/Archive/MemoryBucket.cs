using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>
/// As much of S3 as small files need, on loopback. It holds many more objects than a test could upload, and shows them
/// in the states that a broken server leaves.
/// </summary>
internal sealed class MemoryBucket : IAsyncDisposable
{
    public const string Url = "s3://vault";
    private const int PageSize = 1000;

    private readonly TemporaryFolder _folder = new();
    private readonly WebApplication _app;
    private int _pages;

    private MemoryBucket()
    {
        File.WriteAllText(Credentials, "[default]\naws_access_key_id=a\naws_secret_access_key=b\n");
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _app = builder.Build();
        _app.Run(HandleAsync);
    }

    public ConcurrentDictionary<string, byte[]> Objects { get; } = [];

    /// <summary>How many pages of listings were sent, without those of markers.</summary>
    public int Pages => _pages;

    public bool IgnoresStartAfter { get; set; }

    /// <summary>Sees each request after its effect, and may return a status to respond with instead.</summary>
    public Func<HttpContext, string, int?> Fault { get; set; } = static (_, _) => null;

    public string[] Options => ["--s3-endpoint", _app.Urls.Single(), "--s3-credentials", Credentials];

    private string Credentials => _folder.Sub("s3");

    public static async Task<MemoryBucket> StartAsync()
    {
        var bucket = new MemoryBucket();
        await bucket._app.StartAsync();
        return bucket;
    }

    public S3Store Open(string? encryption = null, bool waitsOutOutages = false)
    {
        var options = new Dictionary<string, string?>
        {
            ["s3-endpoint"] = _app.Urls.Single(),
            ["s3-credentials"] = Credentials,
            ["s3-encryption"] = encryption,
        };
        return new(
            S3Url.Parse(Url)!,
            new S3Connection(
                S3Options.Read(options.GetValueOrDefault, isInsecure: false, (_, error) => Assert.Fail(error)),
                TimeProvider.System,
                NullLogger.Instance
            )
            {
                AlwaysWaitsOutOutages = waitsOutOutages,
            }
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync(new CancellationToken(canceled: true));
        await _app.DisposeAsync();
        _folder.Dispose();
    }

    private async Task HandleAsync(HttpContext context)
    {
        var (request, response) = (context.Request, context.Response);
        var key = request.Path.Value!["/vault".Length..].TrimStart('/');
        using var body = new MemoryStream();
        await request.Body.CopyToAsync(body);
        if (request.Method == "PUT")
        {
            Objects[key] = body.ToArray();
        }

        response.Headers.ETag = "\"1\"";
        var isMissing = key.Length > 0 && !Objects.ContainsKey(key);
        if ((Fault(context, key) ?? (isMissing ? 404 : null)) is { } status)
        {
            response.StatusCode = status;
            await response.WriteAsync($"<Error><Code>{(status == 404 ? "NoSuchKey" : "Injected")}</Code></Error>");
        }
        else if (key.Length == 0)
        {
            await response.WriteAsync($"<R>{(request.Query.ContainsKey("uploads") ? "" : Page(request.Query))}</R>");
        }
        else if (request.Method == "DELETE")
        {
            Objects.TryRemove(key, out _);
            response.StatusCode = 204;
        }
        else if (request.Method == "GET")
        {
            var from = request.GetTypedHeaders().Range?.Ranges.Single().From ?? 0;
            await response.Body.WriteAsync(Objects[key].AsMemory((int)from));
        }
    }

    private string Page(IQueryCollection query)
    {
        var prefix = $"{query["prefix"]}";
        Interlocked.Add(ref _pages, prefix.EndsWith("history-id-", StringComparison.Ordinal) ? 0 : 1);
        var after = $"{query["continuation-token"]}{(IgnoresStartAfter ? "" : query["start-after"].ToString())}";
        var page = Objects
            .Where(each => each.Key.StartsWith(prefix, StringComparison.Ordinal))
            .Where(each => string.CompareOrdinal(each.Key, after) > 0)
            .OrderBy(each => each.Key, StringComparer.Ordinal)
            .Take(PageSize)
            .ToList();
        var next = page.Count == PageSize ? $"<NextContinuationToken>{page[^1].Key}</NextContinuationToken>" : "";
        return $"<IsTruncated>{(next.Length > 0 ? "true" : "false")}</IsTruncated>{next}"
            + string.Concat(
                page.Select(each => $"<Contents><Key>{each.Key}</Key><Size>{each.Value.Length}</Size></Contents>")
            );
    }
}
