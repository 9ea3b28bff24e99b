using System.CommandLine;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl cert rotate</c>: replaces the CA in a folder, and the nodes' certificates, while the cluster serves. It
/// takes two runs, because the operator must give the new CA to all clients in between.
/// <para>
/// The first run makes the new CA, and has all nodes trust both. The second one (<c>--finish</c>) gives the nodes
/// certificates of the new CA, and then withdraws the old one. Between the runs, <c>ca.crt</c> lists the new CA first,
/// and <c>ca.key</c> is its key. Any other CA in <c>ca.crt</c>, such as another site's, stays.
/// </para>
/// </summary>
internal sealed class AuthorityRotation(Rotation rotation, string folder)
{
    private string AuthorityFile => Path.Combine(folder, "ca.crt");

    /// <summary>
    /// The file with the old CA's fingerprint between the runs. <c>ca.crt</c> may have several other CAs, and does not
    /// show which one is being replaced.
    /// </summary>
    private string OutgoingFile => Path.Combine(folder, "ca.outgoing");

    private DateTimeOffset Now => rotation.Context.Terminal.Time.GetUtcNow();

    internal static Command Create(Terminal terminal, GlobalOptions globals, Option<string> folder)
    {
        var finish = new Option<bool>("--finish")
        {
            Description = "Gives the nodes new certificates, and withdraws the old CA. Clients must trust the new one.",
        };
        var command = Rotation.CreateCommand(
            terminal,
            globals,
            "Replaces the CA in the certificate directory on all nodes, while the cluster stays online. Run "
                + "it, give ca.crt to the clients, and run it with --finish.\n\n"
                + "--exec must replace the node's files with those in {files}: ca.crt, or node.crt and node.key.",
            rotation =>
                new AuthorityRotation(rotation, rotation.Context.Parsed.GetRequiredValue(folder)).RunAsync(
                    rotation.Context.Parsed.GetValue(finish)
                )
        );
        command.Add(folder);
        command.Add(finish);
        return command;
    }

    private static string FingerprintOf(X509Certificate2 authority) =>
        Convert.ToHexStringLower(SHA256.HashData(authority.PublicKey.ExportSubjectPublicKeyInfo()));

    private async Task<Failure?> RunAsync(bool finishes)
    {
        var authorities = GlobalOptions.ReadAuthorities(AuthorityFile, rotation.Context.Terminal);
        using var client = new RaftClusterClient(rotation.Options with { Authorities = authorities });
        var reports = await rotation.ExamineAsync(client);
        var knownFingerprints = authorities.Select(FingerprintOf).Distinct().ToList();
        var outgoing = File.Exists(OutgoingFile) ? File.ReadAllText(OutgoingFile).Trim() : "";
        // The first run has put the new CA at index 0, and so the old one behind it.
        var hasBegun = knownFingerprints.IndexOf(outgoing) > 0;
        var old = hasBegun ? outgoing : knownFingerprints[0];
        foreach (var (node, report) in reports)
        {
            if (FindObstacle(node, report.Certificate, knownFingerprints, old) is { } obstacle)
            {
                return Rotation.Refusal(obstacle);
            }
        }

        if (finishes && !hasBegun)
        {
            return Rotation.Refusal($"no rotation has begun in {folder}: run the command without --finish first");
        }

        if (!hasBegun)
        {
            await File.WriteAllTextAsync(OutgoingFile, old + "\n", CancellationToken.None);
        }

        // Both runs have all nodes trust the new CA, because the first may have been interrupted.
        CertificateFiles.AddAuthority(folder, hasBegun, CertCommand.AuthorityValidity, Now);
        var all = GlobalOptions.ReadAuthorities(AuthorityFile, rotation.Context.Terminal);
        var newFingerprint = FingerprintOf(all[0]);
        var failure = await StepAsync(
            "trusts the new CA",
            (_, files) =>
                File.WriteAllText(
                    Path.Combine(files, "ca.crt"),
                    $"{RotationMark.OfAuthority}\n{TextFile.Read(AuthorityFile)}"
                ),
            shown => shown.TrustedAuthorities!.Contains(newFingerprint)
        );
        if (failure is null && !finishes)
        {
            await rotation.SayAsync(
                "begun",
                $"give {AuthorityFile} to every client, and then repeat this with --finish"
            );
        }

        if (failure is not null || !finishes)
        {
            return failure;
        }

        // Only the second run replaces the nodes' certificates, and then withdraws the old CA.
        var remaining = string.Concat(
            all.Where(each => FingerprintOf(each) != old).Select(each => each.ExportCertificatePem() + "\n")
        );
        failure =
            await StepAsync(
                "has a certificate from the new CA",
                (member, files) => Issue(member.Id, reports[member.Id].Certificate!.Names!, files),
                shown => shown.Authority == newFingerprint,
                isPair: true
            )
            ?? await StepAsync(
                "rejects the old CA",
                (_, files) => File.WriteAllText(Path.Combine(files, "ca.crt"), remaining),
                shown => !shown.TrustedAuthorities!.Contains(old)
            );
        if (failure is null)
        {
            await File.WriteAllTextAsync(AuthorityFile, remaining, CancellationToken.None);
            DirectoryEntries.Delete(OutgoingFile);
            await rotation.SayAsync(
                "done",
                $"done: give {AuthorityFile} to every client, so that it rejects the old CA"
            );
        }

        return failure;

        // Installs the files that "write" makes on each member, and waits until "holds" is true for its certificate.
        Task<Failure?> StepAsync(
            string goal,
            Action<ListedMember, string> write,
            Func<CertificateInfo, bool> holds,
            bool isPair = false
        ) =>
            rotation.StepAsync(
                goal,
                write,
                async member => (await rotation.ReportOfAsync(client, member)).Certificate is { } shown && holds(shown),
                isPair
            );
    }

    /// <summary>Why a node's certificate or trusted CAs rule out the rotation; null if they don't.</summary>
    /// <remarks><c>known</c> has the fingerprints in <c>ca.crt</c>, and <c>old</c> is the one to replace.</remarks>
    private string? FindObstacle(string node, CertificateInfo? certificate, List<string> known, string old) =>
        certificate switch
        {
            not { Names: not null, TrustedAuthorities: not null } => $"{node} has no certificate",
            _ when certificate.TrustedAuthorities.Except(known).Any() =>
                $"{node} trusts a CA that is not in {AuthorityFile}; the rotation would remove that CA from the node",

            // If a third CA has signed a node's certificate, this rotation would leave that CA valid.
            _ when certificate.Authority != old && certificate.Authority != known[0] =>
                $"the certificate of {node} was not issued by the first CA in {AuthorityFile}, which is the "
                    + "one to replace",
            _ => null,
        };

    /// <summary>Issues a node's certificate. It also replaces the old one in the folder, if that was kept.</summary>
    private void Issue(string node, IReadOnlyList<string> names, string files)
    {
        foreach (var made in CertificateFiles.MakeNode(folder, node, names, CertCommand.NodeValidity, Now, files))
        {
            var kept = Path.Combine(folder, Path.GetFileName(made));
            if (File.Exists(kept))
            {
                File.Copy(made, kept, overwrite: true);
            }

            DirectoryEntries.Move(made, Path.Combine(files, $"node{Path.GetExtension(made)}"), overwrite: true);
        }
    }
}
