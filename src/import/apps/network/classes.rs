//! The class of an Ingress.

use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;

const DEFAULT_CLASS_ANNOTATION: &str = "ingressclass.kubernetes.io/is-default-class";

pub(super) fn ingress_class_name<'a>(ingress: &Object<'a>) -> Option<&'a str> {
    ingress.yaml.text_at("spec.ingressClassName").or(ingress.annotation("kubernetes.io/ingress.class"))
}

/// The name of an Ingress's class and that of the class's controller, as far as they are known.
pub(super) fn class_names<'a>(ingress: &Object<'a>, lookup: &ObjectIndex<'a>) -> Vec<&'a str> {
    let class = ingress_class(ingress, lookup);
    let name = ingress_class_name(ingress).or(class.map(|class| class.name));
    name.into_iter().chain(class.and_then(|class| class.yaml.text_at("spec.controller"))).collect_vec()
}

pub(super) fn ingress_class<'a>(ingress: &Object<'_>, lookup: &ObjectIndex<'a>) -> Option<Object<'a>> {
    match ingress_class_name(ingress) {
        Some(name) => lookup.get_cluster_scoped("IngressClass", name),
        None => lookup.find_default_class_object("IngressClass", &[DEFAULT_CLASS_ANNOTATION]),
    }
}
