using System.Globalization;
using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Credentials;
using Amazon.Runtime.Internal;
using Amazon.RuntimeDependencies;
using Amazon.S3;
using Amazon.SecurityToken;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>
/// Sends requests with AWS's SDK. It adds timeouts and retries, and turns every failure into an
/// <see cref="IOException"/> that names the object.
/// </summary>
internal sealed partial class S3Connection : IDisposable
{
    public const int PartBytes = 8 << 20;

    private const int MaxAttempts = 4;

    // The last bytes of an upload wait in the socket's buffer, where their progress can't be seen. So an upload's
    // timeout is longer, by the time that this many bytes take at this rate.
    private const int MaxBufferedBytes = 4 << 20;
    private const int MinBytesPerSecond = 32 << 10;

    /// <summary>How long a request may make no progress.</summary>
    private static readonly TimeSpan _idleTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _firstRetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromSeconds(30);

    /// <summary>How long a request is retried, if its failure would lose long work.</summary>
    private static readonly TimeSpan _maxOutage = TimeSpan.FromMinutes(15);

    private readonly Lazy<AmazonS3Client> _client;
    private readonly TimeProvider _time;

    /// <summary>Names the server in error messages, because a wrong one is a likely cause.</summary>
    private readonly string _server;

    // Whether any request has succeeded, which shows that the endpoint is right.
    private volatile bool _hasSucceeded;

    // Whether an outage has lasted longer than _maxOutage. No request waits one out until the next success.
    private volatile bool _hasGivenUp;

    /// <summary>Reads the credentials. The client is created at the first request.</summary>
    /// <exception cref="BackupException">The credentials file is missing or invalid.</exception>
    public S3Connection(S3Options options, TimeProvider time, ILogger log)
    {
        var credentials = options.IsAmbient ? null : new S3Credentials(options.Credentials, time, log);
        _client = new(() => CreateClient(options, credentials), LazyThreadSafetyMode.PublicationOnly);
        _time = time;
        Options = options;
        OnOutage = warning => LogOutage(log, warning);
        _server = options.Endpoint?.GetLeftPart(UriPartial.Authority) ?? $"Amazon's S3 in {options.Region}";
    }

    public S3Options Options { get; }

    /// <summary>
    /// Whether every request is retried through an outage, and not only the pieces of a long upload. A restore would
    /// otherwise have to start again, whereas a node's schedule repeats a short backup anyway.
    /// </summary>
    public bool AlwaysWaitsOutOutages { get; init; }

    /// <summary>Gets a warning before each long pause. By default it goes to the log.</summary>
    public Action<string> OnOutage { get; init; }

    /// <summary>The failure behind the last such warning; null once a request has succeeded.</summary>
    public string? Outage { get; private set; }

    /// <summary>Sends a request, and retries it after a transient failure.</summary>
    /// <param name="address">The URL of the object or prefix, for error messages.</param>
    /// <param name="send">Sends the request and reads its response.</param>
    /// <exception cref="FileNotFoundException">The object does not exist.</exception>
    /// <exception cref="IOException">Any other failure.</exception>
    public Task<T> SendAsync<T>(
        string address,
        Func<AmazonS3Client, CancellationToken, Task<T>> send,
        CancellationToken token
    ) => TransferAsync(address, (client, _, stop) => send(client, stop), uploadBytes: 0, S3RequestKind.Whole, token);

    /// <summary>Like <see cref="SendAsync"/>, but the timeout starts again whenever bytes flow.</summary>
    /// <param name="address">The URL of the object, for error messages.</param>
    /// <param name="send">Sends the request and reads its response. It calls the action to report progress.</param>
    /// <param name="uploadBytes">The length of the request's body.</param>
    public async Task<T> TransferAsync<T>(
        string address,
        Func<AmazonS3Client, Action, CancellationToken, Task<T>> send,
        long uploadBytes,
        S3RequestKind kind,
        CancellationToken token
    )
    {
        var timeout = _idleTimeout + TimeSpan.FromSeconds(Math.Min(uploadBytes, MaxBufferedBytes) / MinBytesPerSecond);
        long? failingSince = null;
        for (var attempt = 1; ; attempt++)
        {
            var pause = _firstRetryDelay * attempt * attempt;
            using var limit = new TimeLimit(timeout, _time, token);
            var lacksCredentials = Options.IsAmbient;
            try
            {
                var client = _client.Value;
                if (lacksCredentials)
                {
                    // The request would get them too, but a failure of their source would look like the bucket's.
                    var source = await DefaultAWSCredentialsIdentityResolver.GetCredentialsAsync(client.Config);
                    _ = await source.GetCredentialsAsync().WaitAsync(limit.Token);
                    lacksCredentials = false;
                }

                var response = await send(client, () => limit.CancelAfter(timeout), limit.Token);
                S3Responses.Check(response);
                (_hasSucceeded, _hasGivenUp, Outage) = (true, false, null);
                return response;
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                // The SDK throws many types for a broken response, also those of XML and of number formats.
                token.ThrowIfCancellationRequested();
                var isTimeout = limit.IsCancellationRequested;
                var error =
                    lacksCredentials ? CredentialsError(address, failure, isTimeout)
                    : isTimeout
                        ? new IOException($"{address}: no progress for {Duration.Format(timeout)} (at {_server})")
                    : Translate(address, failure);
                if (IsPermanent(failure))
                {
                    throw error;
                }

                var isUploadInOutage = kind == S3RequestKind.PieceOfUpload && failure is not NotS3Exception;
                if (
                    (isUploadInOutage || AlwaysWaitsOutOutages)
                    && ShouldWaitOutOutage(failure, failingSince ??= _time.GetTimestamp())
                )
                {
                    pause = LongPause(attempt, failure);
                    if (pause >= TimeSpan.FromSeconds(1))
                    {
                        Outage = error.Message;
                        OnOutage($"{error.Message}; trying again in {Duration.Format(pause)}");
                    }
                }
                else if (attempt >= MaxAttempts || (isTimeout && kind == S3RequestKind.Whole))
                {
                    throw error;
                }
            }

            await Task.Delay(pause, _time, token);
        }
    }

    public void Dispose()
    {
        if (_client.IsValueCreated)
        {
            _client.Value.Dispose();
        }
    }

    /// <summary>
    /// Whether to retry a transient failure beyond <see cref="MaxAttempts"/>. A wrong endpoint must fail at once, so
    /// this needs an earlier successful request, or a response that says that the server is busy.
    /// </summary>
    private bool ShouldWaitOutOutage(Exception failure, long failingSince)
    {
        _hasGivenUp |= _time.GetElapsedTime(failingSince) >= _maxOutage;
        var isBusy =
            failure is AmazonServiceException
            {
                StatusCode: HttpStatusCode.ServiceUnavailable or HttpStatusCode.TooManyRequests
            };
        return !_hasGivenUp && (_hasSucceeded || isBusy);
    }

    [LoggerMessage(1711, LogLevel.Warning, "an upload is waiting for the S3 bucket: {Warning}")]
    private static partial void LogOutage(ILogger log, string warning);

    /// <summary>A pause that doubles up to a maximum, or the longer one that the server asks for.</summary>
    private static TimeSpan LongPause(int attempt, Exception failure)
    {
        var doubled = Math.Min(_maxRetryDelay.TotalSeconds, _firstRetryDelay.TotalSeconds * Math.Pow(2, attempt - 1));
        var asked = uint.TryParse(HeaderOf(failure, "Retry-After"), CultureInfo.InvariantCulture, out var seconds)
            ? Math.Min(seconds, _maxOutage.TotalSeconds)
            : 0;
        return TimeSpan.FromSeconds(Math.Max(doubled, asked));
    }

    private static string? HeaderOf(Exception failure, string name) =>
        failure.InnerException is HttpErrorResponseException { Response: { } response }
        && response.IsHeaderPresent(name)
            ? response.GetHeaderValue(name)
            : null;

    /// <summary>Whether a retry would fail again: a status from 300 to 499, except those that ask for one.</summary>
    private static bool IsPermanent(Exception failure) =>
        failure
            is AmazonServiceException
            {
                StatusCode: >= HttpStatusCode.Ambiguous
                    and < HttpStatusCode.InternalServerError
                    and not (HttpStatusCode.RequestTimeout or HttpStatusCode.TooManyRequests),
                ErrorCode: not ("RequestTimeout" or "RequestTimeTooSkewed" or "BadDigest")
            };

    private static IOException CredentialsError(string address, Exception failure, bool isTimeout)
    {
        List<string> causes = [];
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            causes.Add(OneLine.Of(cause));
        }

        var reason = isTimeout ? "it does not respond" : string.Join(": ", causes.Distinct());
        return new IOException($"{address}: the source of the AWS credentials, such as STS, has failed: {reason}");
    }

    private IOException Translate(string address, Exception failure) =>
        failure switch
        {
            AmazonServiceException { ErrorCode: "NoSuchKey" } => new FileNotFoundException(
                $"{address} does not exist",
                address
            ),
            AmazonServiceException { StatusCode: > 0 } rejection => new S3RejectedException(
                $"{address}: {(int)rejection.StatusCode} {rejection.ErrorCode}: {rejection.Message} (at {_server})"
                    + (
                        rejection.StatusCode is HttpStatusCode.MovedPermanently or HttpStatusCode.BadRequest
                        && HeaderOf(failure, "x-amz-bucket-region") is { } region
                            ? $"; the bucket needs --s3-region {region}"
                            : ""
                    )
            ),
            _ => new IOException($"{address}: {failure.GetBaseException().Message} (at {_server})"),
        };

    private static AmazonS3Client CreateClient(S3Options options, S3Credentials? credentials)
    {
        if (credentials is not null)
        {
            // Even with credentials and a region, the SDK would read ~/.aws for further settings.
            // Windows has no path of an empty file, so it gets the file that the user has named.
            var emptyFile = OperatingSystem.IsWindows() ? options.Credentials : "/dev/null";
            Environment.SetEnvironmentVariable("AWS_CONFIG_FILE", emptyFile);
            Environment.SetEnvironmentVariable("AWS_SHARED_CREDENTIALS_FILE", emptyFile);
        }

        var config = new AmazonS3Config
        {
            // The mode "auto", which a variable could select, asks the machine's metadata address for its region.
            DefaultConfigurationMode = DefaultConfigurationMode.Standard,
            IgnoreConfiguredEndpointUrls = true,
            AllowAutoRedirect = false,
            HttpClientFactory = new S3HttpClients(),
            MaxErrorRetry = 0,
            MaxStaleConnectionRetries = 0,
            // Many servers other than Amazon's reject the SDK's default checksums. Uploads have Content-MD5.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        };
        if (options.Endpoint is { } endpoint)
        {
            config.ServiceURL = endpoint.AbsoluteUri;
            config.AuthenticationRegion = options.Region;
            config.ForcePathStyle = !options.IsBucketInHost;
            // Variables could turn these on for other programs. The SDK rejects both together with an endpoint.
            config.UseDualstackEndpoint = false;
            config.UseFIPSEndpoint = false;
        }
        else
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(options.Region);
        }

        if (credentials is not null)
        {
            return new AmazonS3Client(credentials, config);
        }

        // The roles of pods need this client. The SDK would load it by reflection, which a native build lacks.
        GlobalRuntimeDependencyRegistry.Instance.RegisterSecurityTokenServiceClient(CreateRoleClient);
        return new AmazonS3Client(config);
    }

    /// <summary>
    /// Creates the client with which the SDK assumes a role. For a role in an AWS profile, the client has that
    /// profile's source credentials. For the role of a Kubernetes pod it needs none.
    /// </summary>
    private static AmazonSecurityTokenServiceClient CreateRoleClient(CreateInstanceContext context)
    {
        var wanted = context.SecurityTokenServiceClientContextData;
        var source =
            wanted.Action == SecurityTokenServiceClientContext.ActionContext.AssumeRoleAWSCredentials
                ? (
                    DefaultAWSCredentialsIdentityResolver.GetCredentials() as AssumeRoleAWSCredentials
                )?.SourceCredentials
                : null;

        // Reject a role whose source is another role. The SDK does not say for which of the two it wants a client, so
        // it would call this method recursively without end.
        return source is AssumeRoleAWSCredentials
            ? throw new IOException(
                "the AWS profile uses role chaining, which is not supported: specify a credentials file instead"
            )
            : new(
                source ?? new AnonymousAWSCredentials(),
                new AmazonSecurityTokenServiceConfig
                {
                    RegionEndpoint = wanted.Region,
                    HttpClientFactory = new S3HttpClients(),
                }
            );
    }
}

internal sealed class S3RejectedException(string message) : IOException(message);
