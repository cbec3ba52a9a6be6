//! The volumes that workloads mount, with what the input says about their storage.

use crate::base::first_some;
use crate::import::apps::App;
use crate::import::apps::scheduling::claims::{Claim, storage_class_of};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;

pub(crate) struct Mount<'a> {
    pub(crate) app: usize,
    /// The pod's volume, or the `spec` of a PersistentVolume.
    pub(super) source: Option<YamlRef<'a>>,
    pub(crate) claim: Option<YamlRef<'a>>,
    /// The name of the claim's StorageClass.
    pub(crate) class_name: Option<&'a str>,
    /// The name of its CSI driver, or of the provisioner of its StorageClass.
    pub(crate) provisioner: Option<YamlRef<'a>>,
    /// The CSI volume's attributes, or else the parameters of its StorageClass.
    pub(crate) parameters: Option<YamlRef<'a>>,
}

pub(super) fn find<'a>(apps: &[App<'a>], index: &ObjectIndex<'a>) -> Vec<Mount<'a>> {
    let mut mounts = Vec::new();
    for (app, workload) in apps.iter().enumerate() {
        let volumes = workload.pod_spec.items_at("volumes");
        let inline = volumes.clone().filter(|volume| volume.field("nfs").or(volume.field("csi")).is_some());
        mounts.extend(inline.map(|volume| Mount::new(app, Some(volume), None)));
        for entry in volumes.chain(workload.object.yaml.items_at("spec.volumeClaimTemplates")) {
            // The claims of one template have the same storage.
            let Some(claim) = Claim::behind(entry, &workload.object, 1, index).pop() else { continue };
            let (class_name, class) = storage_class_of(claim.yaml, index);
            let source = claim.volume.and_then(|volume| volume.yaml.field("spec"));
            let mount = Mount::new(app, source, class.map(|class| class.yaml));
            mounts.push(Mount { claim: Some(claim.yaml), class_name, ..mount });
        }
    }
    mounts
}

impl<'a> Mount<'a> {
    fn new(app: usize, source: Option<YamlRef<'a>>, class: Option<YamlRef<'a>>) -> Mount<'a> {
        let read =
            |own, of_class| first_some([source.and_then(|it| it.get(own)), class.and_then(|it| it.get(of_class))]);
        let provisioner = read("csi.driver", "provisioner");
        let parameters = read("csi.volumeAttributes", "parameters");
        Mount { app, source, claim: None, class_name: None, provisioner, parameters }
    }
}
