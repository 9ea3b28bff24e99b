using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace RaftCluster.Shared;

/// <summary>
/// Reads every certificate of a PEM file. .NET's own reader skips a certificate that does not start on a new line or
/// that follows a byte-order mark, which happens in concatenated files. This source is compiled into the node, the
/// client and raftctl.
/// </summary>
/// <param name="Certificates">The readable certificates, in file order.</param>
/// <param name="Unreadable">One message, with the line number, for each unreadable certificate.</param>
internal sealed record PemFile(X509Certificate2Collection Certificates, IReadOnlyList<string> Unreadable)
{
    private const string Begin = "-----BEGIN ";
    private const string End = "-----END ";
    private const string Dashes = "-----";

    // PEM is ASCII. A bundle may join files of several encodings, so no byte-order mark speaks for all of it.
    private static readonly Encoding _ascii = Encoding.GetEncoding(
        "us-ascii",
        EncoderFallback.ExceptionFallback,
        new DecoderReplacementFallback("")
    );

    /// <summary>Reads certificates.</summary>
    public static PemFile Read(ReadOnlySpan<byte> content)
    {
        var certificates = new X509Certificate2Collection();
        var unreadable = new List<string>();
        var text = Uncommented(content);
        var number = 0;
        for (var start = NextBlock(text, 0); start >= 0; start = NextBlock(text, start + Begin.Length))
        {
            var label = Label(text, start + Begin.Length);
            if (!label.EndsWith("CERTIFICATE", StringComparison.Ordinal))
            {
                continue;
            }

            number++;
            try
            {
                var bodyStart = start + Begin.Length + label.Length + Dashes.Length;
                certificates.Add(X509CertificateLoader.LoadCertificate(Body(text, bodyStart)));
            }
            catch (Exception damaged) when (damaged is CryptographicException or FormatException)
            {
                var line = text.AsSpan(0, start).Count('\n') + 1;
                unreadable.Add($"certificate {number}, which begins in line {line}, can't be read");
            }
        }

        // A file without PEM certificates may be one in binary form (DER), as Windows saves it. That starts with 0x30.
        if (number == 0 && content is [0x30, ..])
        {
            ReadDer(content, certificates);
        }

        return new PemFile(certificates, unreadable);
    }

    /// <summary>Makes a key from a PEM file usable for TLS. Windows can't use one that exists only in memory.</summary>
    public static X509Certificate2 ForTls(X509Certificate2 withKey) =>
        OperatingSystem.IsWindows()
            ? X509CertificateLoader.LoadPkcs12(withKey.Export(X509ContentType.Pkcs12), password: null)
            : withKey;

    /// <summary>Normalizes a PEM file for .NET's own methods: each block starts on a new line.</summary>
    public static string TextOf(ReadOnlySpan<byte> content) =>
        Uncommented(content).Replace(Begin, '\n' + Begin, StringComparison.Ordinal);

    /// <summary>Decodes a file, and blanks its commented-out BEGIN lines.</summary>
    private static string Uncommented(ReadOnlySpan<byte> content)
    {
        var lines = _ascii.GetString(content).Replace("\0", "", StringComparison.Ordinal).Split('\n');
        return string.Join('\n', lines.Select(static line => IsCommentedOut(line) ? "" : line));
    }

    /// <summary>A certificate with <c>#</c> before its first line is ignored, as it is for OpenSSL.</summary>
    private static bool IsCommentedOut(string line) =>
        line.TrimStart().StartsWith('#') && line.TrimStart('#', ' ', '\t').StartsWith(Begin, StringComparison.Ordinal);

    private static void ReadDer(ReadOnlySpan<byte> der, X509Certificate2Collection certificates)
    {
        try
        {
            certificates.Add(X509CertificateLoader.LoadCertificate(der));
        }
        catch (CryptographicException)
        {
            // The file only starts like DER, and contains no certificate.
        }
    }

    /// <summary>The index of the next BEGIN line; -1 for none.</summary>
    private static int NextBlock(string text, int from) => text.IndexOf(Begin, from, StringComparison.Ordinal);

    /// <summary>The word after BEGIN, such as CERTIFICATE; empty if no dashes end it on the same line.</summary>
    private static string Label(string text, int from) =>
        text.IndexOf(Dashes, from, StringComparison.Ordinal) is var end and >= 0
        && !text.AsSpan(from, end - from).Contains('\n')
            ? text[from..end]
            : "";

    /// <summary>
    /// Decodes a block's Base64. It throws if the END line is missing, or comes only after the next BEGIN.
    /// </summary>
    private static byte[] Body(string text, int from)
    {
        var end = text.IndexOf(End, from, StringComparison.Ordinal);
        var next = NextBlock(text, from);
        return end < 0 || (next >= 0 && next < end)
            ? throw new FormatException()
            : Convert.FromBase64String(text[from..end]);
    }
}
