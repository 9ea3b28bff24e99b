using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// The exporter's HTTP client, with the headers and certificates that OpenTelemetry's variables name. The library's
/// own client would request the URLs in the certificates, and delay the node's start meanwhile.
/// </summary>
internal static class CollectorClient
{
    public static HttpClient Create(TimeSpan timeout)
    {
        var handler = OutboundHttp.CreateHandler(HostResolver.Services);
        (handler.UseProxy, handler.UseCookies, handler.AllowAutoRedirect) = (true, true, true);
        if (FileOf("CERTIFICATE") is { } authorities)
        {
            handler.SslOptions.RemoteCertificateValidationCallback = AlsoTrusting(Read(authorities));
        }

        if (FileOf("CLIENT_CERTIFICATE") is { } file)
        {
            handler.SslOptions.ClientCertificateContext = ReadOwn(file, FileOf("CLIENT_KEY") ?? file);
        }

        var client = new HttpClient(handler) { Timeout = timeout };
        foreach (var (name, value) in TraceVariables.Headers(Environment.GetEnvironmentVariable))
        {
            _ = client.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
        }

        return client;
    }

    /// <summary>Why the files that the variables name prevent a start; null if they don't.</summary>
    public static StartFault? CheckFiles()
    {
        try
        {
            Create(Timeout.InfiniteTimeSpan).Dispose();
            return null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new StartFault(
                ExitCode.Usage,
                "a file in OTEL_EXPORTER_OTLP_CERTIFICATE, OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE or "
                    + $"OTEL_EXPORTER_OTLP_CLIENT_KEY can't be used: {OneLine.Of(unread)}"
            );
        }
    }

    private static SslStreamCertificateContext ReadOwn(string file, string key)
    {
        try
        {
            var chain = Read(file);
            var own =
                chain.Count > 0
                    ? PemFile.ForTls(X509Certificate2.CreateFromPem(TextFile.Read(file), TextFile.Read(key)))
                    : X509CertificateLoader.LoadPkcs12FromFile(file, password: null);
            return SslStreamCertificateContext.Create(own, chain, offline: true);
        }
        catch (Exception unfit) when (unfit is CryptographicException or ArgumentException)
        {
            throw new IOException($"{file} and {key} are not a certificate and its key: {unfit.Message}", unfit);
        }
    }

    private static string? FileOf(string variable) =>
        Environment.GetEnvironmentVariable($"OTEL_EXPORTER_OTLP_{variable}") is { Length: > 0 } path ? path : null;

    private static X509Certificate2Collection Read(string file) => PemFile.Read(File.ReadAllBytes(file)).Certificates;

    /// <summary>Accepts what the machine's trust store does, and the certificates of some more CAs.</summary>
    private static RemoteCertificateValidationCallback AlsoTrusting(X509Certificate2Collection authorities) =>
        (_, presented, sent, errors) =>
        {
            if (errors == SslPolicyErrors.RemoteCertificateChainErrors)
            {
                // The handshake's policy has the intermediate certificates, and requires one for a server.
                using var chain = new X509Chain { ChainPolicy = sent!.ChainPolicy.Clone() };
                chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                chain.ChainPolicy.CustomTrustStore.AddRange(authorities);
                errors = chain.Build((X509Certificate2)presented!) ? SslPolicyErrors.None : errors;
            }

            return errors == SslPolicyErrors.None
                ? true
                : throw new AuthenticationException($"the collector's certificate is rejected: {errors}");
        };
}
