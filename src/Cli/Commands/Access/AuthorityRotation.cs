using System.CommandLine;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl cert rotate</c>: replaces the CA of a folder, and the nodes' certificates. Clients must learn of the new
/// CA in between, so it takes two runs. Meanwhile <c>ca.crt</c> has both CAs, and first that of <c>ca.key</c>. Any
/// other CA in it, such as another site's, stays.
/// </summary>
internal sealed class AuthorityRotation(Rotation rotation, string folder)
{
    private string AuthorityFile => Path.Combine(folder, "ca.crt");

    /// <summary>Has the old CA's fingerprint between the runs. <c>ca.crt</c> does not show which it is.</summary>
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
            "Replaces the CA of the folder on all nodes, while the cluster serves. "
                + "Run it, give ca.crt to the clients, and run it with --finish.\n\n"
                + "--exec must put the files in {files} in the place of the node's: ca.crt, or node.crt and node.key.",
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
        var known = authorities.Select(FingerprintOf).Distinct().ToList();
        var outgoing = File.Exists(OutgoingFile) ? File.ReadAllText(OutgoingFile).Trim() : "";
        var hasBegun = known.IndexOf(outgoing) > 0;
        var old = hasBegun ? outgoing : known[0];
        foreach (var (node, report) in reports)
        {
            if (report.Certificate is not { Names: not null, TrustedAuthorities: { } trusted })
            {
                return Rotation.Refusal($"{node} has no certificate, or runs a release before 0.5.0");
            }

            if (trusted.Except(known).Any())
            {
                return Rotation.Refusal($"{node} trusts a CA that {AuthorityFile} lacks, and would lose it");
            }

            // The CA that signs the nodes would stay valid.
            if (report.Certificate.Authority != old && report.Certificate.Authority != known[0])
            {
                return Rotation.Refusal(
                    $"the certificate of {node} is not of the first CA in {AuthorityFile}, which is the one to replace"
                );
            }
        }

        if (finishes && !hasBegun)
        {
            return Rotation.Refusal($"no rotation has begun in {folder}: begin without --finish");
        }

        if (!hasBegun)
        {
            await File.WriteAllTextAsync(OutgoingFile, old + "\n", CancellationToken.None);
        }

        CertificateFiles.AddAuthority(folder, hasBegun, CertCommand.AuthorityValidity, Now);
        var all = GlobalOptions.ReadAuthorities(AuthorityFile, rotation.Context.Terminal);
        var fingerprint = FingerprintOf(all[0]);
        var failure = await StepAsync(
            "trusts the new CA",
            (_, files) => File.Copy(AuthorityFile, Path.Combine(files, "ca.crt")),
            shown => shown.TrustedAuthorities!.Contains(fingerprint)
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

        var remaining = string.Concat(
            all.Where(each => FingerprintOf(each) != old).Select(each => each.ExportCertificatePem() + "\n")
        );
        failure =
            await StepAsync(
                "has a certificate of the new CA",
                (member, files) => Issue(member.Id, reports[member.Id].Certificate!.Names!, files),
                shown => shown.Authority == fingerprint
            )
            ?? await StepAsync(
                "rejects the old CA",
                (_, files) => File.WriteAllText(Path.Combine(files, "ca.crt"), remaining),
                shown => !shown.TrustedAuthorities!.Contains(old)
            );
        if (failure is null)
        {
            await File.WriteAllTextAsync(AuthorityFile, remaining, CancellationToken.None);
            File.Delete(OutgoingFile);
            await rotation.SayAsync(
                "done",
                $"done: give {AuthorityFile} to every client, so that it rejects the old CA"
            );
        }

        return failure;

        Task<Failure?> StepAsync(string goal, Action<ListedMember, string> write, Func<CertificateInfo, bool> holds) =>
            rotation.StepAsync(
                goal,
                write,
                async member => (await rotation.ReportOfAsync(client, member)).Certificate is { } shown && holds(shown)
            );
    }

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

            File.Move(made, Path.Combine(files, $"node{Path.GetExtension(made)}"), overwrite: true);
        }
    }
}
